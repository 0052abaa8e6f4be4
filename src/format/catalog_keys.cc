#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/invariant.h"
#include "codec/utf8.h"
#include "format/catalog_records.h"
#include "format/key_bounds.h"

namespace lakestream {

namespace {

constexpr std::string_view kStreams = "/admin/streams/";
constexpr std::string_view kNamespaces = "/admin/streams/_namespaces/";
constexpr std::string_view kTombstones = "/admin/streams/_tombstones/";
constexpr std::string_view kPartitions = "/streams/";
constexpr std::string_view kRegistrations = "/stream-id/";
constexpr std::string_view kPartitionMark = "-partition-";
constexpr std::string_view kMappingNames = "lakestream-native/";
constexpr std::string_view kMappingMark = "/partition-";
constexpr std::size_t kMaxNamespaceBytes = 200;
constexpr std::size_t kMaxStreamNameBytes = 281;
/// Keeps the longest key, that of a log id mapping, within the metadata store's 500 bytes.
constexpr std::size_t kMaxCombinedNameBytes = 439;

std::string Join(std::initializer_list<std::string_view> parts) {
  std::string out;
  for (const std::string_view part : parts) out += part;
  return out;
}

KeyBounds AllBelow(std::string first) {
  std::string end = Join({first, kAfterNames});
  return KeyBounds{std::move(first), std::move(end)};
}

Status CheckName(std::string_view name, std::string_view field, std::size_t max_bytes) {
  const auto bad = [&](std::string_view sentence) { return InvalidArgument(sentence).With("field", field); };
  if (name.empty()) return bad("name is empty");
  if (name.size() > max_bytes) return bad("name is too long").With("bytes", name.size()).With("limit", max_bytes);
  for (std::size_t i = 0; i < name.size();) {
    const std::size_t length = Utf8Length(name.substr(i));
    if (length == 0) return bad("name is not valid utf-8").With("offset", i);
    if (IsControl(name.substr(i, length))) return bad("name contains a control character").With("offset", i);
    i += length;
  }
  if (name.find('/') != std::string_view::npos) return bad("name contains a slash").With("name", name);
  if (name == "." || name == "..") return bad("name must not be . or ..").With("name", name);
  // Listings end at U+FFFF, so that no name may begin with it or with what sorts after it.
  if (name >= kAfterNames) return bad("name begins with a character above U+FFFE").With("name", name);
  return OkStatus();
}

/// {before}{ns}/{name}{mark}{partition}, read from the right.
std::optional<PartitionName> ParsePartition(std::string_view text, std::string_view before, std::string_view mark) {
  if (!text.starts_with(before)) return std::nullopt;
  const std::string_view rest = text.substr(before.size());
  const std::size_t slash = rest.find('/');
  const std::size_t at = rest.rfind(mark);
  if (slash == std::string_view::npos || at == std::string_view::npos || at <= slash) return std::nullopt;
  const std::optional<std::int64_t> partition = ParseDecimal(rest.substr(at + mark.size()));
  if (!partition || !std::in_range<std::int32_t>(*partition)) return std::nullopt;
  PartitionName name{std::string(rest.substr(0, slash)), std::string(rest.substr(slash + 1, at - slash - 1)),
                     static_cast<std::int32_t>(*partition)};
  if (!CheckStreamName(name.ns, name.name).ok()) return std::nullopt;
  return name;
}

}  // namespace

Status CheckNamespaceName(std::string_view ns) {
  const Status named = CheckName(ns, "namespace", kMaxNamespaceBytes);
  if (!named.ok()) return named;
  if (ns[0] == '_')
    return InvalidArgument("namespace begins with an underscore").With("field", "namespace").With("name", ns);
  return OkStatus();
}

Status CheckStreamName(std::string_view ns, std::string_view name) {
  const Status space = CheckNamespaceName(ns);
  return space.ok() ? CheckName(name, "stream", std::min(kMaxStreamNameBytes, kMaxCombinedNameBytes - ns.size())) : space;
}

std::string NamespaceKey(std::string_view ns) { return Join({kNamespaces, ns}); }
std::string StreamConfigKey(std::string_view ns, std::string_view name) {
  return Join({kStreams, ns, "/", name});
}
KeyBounds NamespaceKeys() { return AllBelow(std::string(kNamespaces)); }
KeyBounds StreamConfigKeys(std::string_view ns) { return AllBelow(StreamConfigKey(ns, "")); }
std::string StreamTombstoneKey(std::string_view ns, std::string_view name) {
  return Join({kTombstones, ns, "/", name});
}
KeyBounds StreamTombstoneKeys(std::string_view ns) { return AllBelow(StreamTombstoneKey(ns, "")); }

std::string PartitionKeyOf(std::string_view ns, std::string_view name, std::int32_t partition) {
  return Join({kPartitions, LogNameOf(ns, name, partition)});
}

std::string LogNameOf(std::string_view ns, std::string_view name, std::int32_t partition) {
  LS_INVARIANT(partition >= 0, "partition must be non-negative");
  return Join({ns, "/", name, kPartitionMark, std::to_string(partition)});
}

std::string LogMappingNameOf(std::string_view ns, std::string_view name, std::int32_t partition) {
  LS_INVARIANT(partition >= 0, "partition must be non-negative");
  return Join({kMappingNames, ns, "/", name, kMappingMark, std::to_string(partition)});
}

std::string LogMappingKey(std::string_view mapping_name) {
  return Join({kLogIdGeneratorKey, "/", mapping_name});
}
std::string LogRegistrationKey(LogId log) { return Join({kRegistrations, log.ToString()}); }
KeyBounds LogRegistrationKeys() { return AllBelow(std::string(kRegistrations)); }

std::optional<PartitionName> ParsePartitionKey(std::string_view key) {
  return ParsePartition(key, kPartitions, kPartitionMark);
}

std::optional<PartitionName> ParseLogMappingName(std::string_view mapping_name) {
  return ParsePartition(mapping_name, kMappingNames, kMappingMark);
}

}  // namespace lakestream
