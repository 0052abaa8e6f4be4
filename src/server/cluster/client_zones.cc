#include "server/cluster/client_zones.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "server/cluster/membership.h"
#include "server/cluster/node_record.h"
#include "server/cluster/zone_list.h"
#include "server/core/settings.h"

namespace lakestream::server {
namespace {

// Clients that share a slot replace each other's detours, which costs them a retry.
constexpr std::uint32_t kDetourSlots = 1024;
// A client needs its detour only for the Metadata request that follows a refusal. The rest allows for clock skew.
constexpr std::int64_t kDetourLifetimeMs = 60'000;
constexpr Duration kDetourPatience = std::chrono::seconds(1);

// The address is left out, because a client may reach each gateway through another proxy.
std::uint32_t ClientHash(const RequestContext& request, ZoneId named) {
  const std::string text = std::to_string(named) + "\n" + request.session().principal + "\n" + request.client_id();
  return Crc32c(AsBytes(text));
}

std::string DetourKey(std::uint32_t client) {
  return "/lakestream/gateway/detours/" + std::to_string(client % kDetourSlots);
}

}  // namespace

Result<ZoneId> DecodeDetour(ByteSpan value, std::uint32_t client, std::int64_t now_ms) {
  ByteReader in(value, "detour");
  LS_ASSIGN(const std::int64_t owner, in.ReadInt64("client"));
  LS_ASSIGN(const std::int64_t written_ms, in.ReadInt64("written_ms"));
  LS_ASSIGN(const std::int32_t zone, in.ReadInt32("zone"));
  const bool current = written_ms > now_ms - kDetourLifetimeMs && written_ms < now_ms + kDetourLifetimeMs;
  if (owner != client || !current || zone < 0 || zone > kMaxZones) return NotFound("the client has no detour");
  return static_cast<ZoneId>(zone);
}

ClientZones::ClientZones(GatewayContext& gateway) : gateway_(gateway) {
  for (const Endpoint& listener : gateway.listeners) {
    listener_zones_.emplace(listener.Name(), gateway.settings.Text("client.zone", listener.Name()));
  }
}

ZoneId ClientZones::Of(const RequestContext& request) const {
  const std::shared_ptr<const ClusterView> view = gateway_.membership.view();
  if (!view->UsesZones()) return 0;
  if (const ZoneId named = ZoneInClientId(view->zone_list, request.client_id()); named != 0) return named;
  const auto listener = listener_zones_.find(request.session().listener);
  return listener == listener_zones_.end() ? ZoneId{0} : FindZone(view->zone_list, listener->second);
}

bool ClientZones::HasRoutes() const {
  const std::shared_ptr<const ClusterView> view = gateway_.membership.view();
  return view->nodes.size() > 1 && view->UsesZones();
}

Task<ZoneId> ClientZones::RouteOf(const RequestContext& request) const {
  const ZoneId named = Of(request);
  if (!HasRoutes()) co_return named;
  const std::uint32_t client = ClientHash(request, named);
  const OpContext brief = request.op().WithDeadline(gateway_.runtime.Now() + kDetourPatience);
  const Result<ReadAnswer> stored = co_await gateway_.metadata.Get(brief, NodesPartition(), DetourKey(client));
  if (!stored.ok() || !*stored) co_return named;
  const Result<ZoneId> detour = DecodeDetour((*stored)->value.span(), client, gateway_.membership.clock().NowMs());
  co_return detour.ok() ? *detour : named;
}

Task<void> ClientZones::Steer(const RequestContext& request, ZoneId zone, bool renew) const {
  if (!HasRoutes()) co_return;
  const ZoneId route = co_await RouteOf(request);
  if (route == zone && (!renew || Of(request) == zone)) co_return;
  const std::uint32_t client = ClientHash(request, Of(request));
  std::string value;
  AppendInt64(value, client);
  AppendInt64(value, gateway_.membership.clock().NowMs());
  AppendInt32(value, zone);
  const OpContext brief = request.op().WithDeadline(gateway_.runtime.Now() + kDetourPatience);
  (void)co_await gateway_.metadata.Put(brief, NodesPartition(), DetourKey(client), Buffer(std::move(value)));
  if (route != zone) gateway_.membership.NoteClientMoved();
}

}  // namespace lakestream::server
