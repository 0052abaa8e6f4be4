#include "meta/oxia/orphans.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/try.h"

namespace lakestream::oxia {
namespace {

constexpr std::string_view kSessionProbeKey = "/lakestream/session-probe";

void AddWrite(WriteGroup& group, WriteKind kind, std::string encoded) {
  WriteOp& op = group.ops.emplace_back();
  op.kind = kind;
  op.encoded = std::move(encoded);
}

}  // namespace

std::string SessionKey(std::int64_t session) {
  constexpr std::string_view kHexDigits = "0123456789abcdef";
  std::string key = "__oxia/session/";
  for (int shift = 60; shift >= 0; shift -= 4) key += kHexDigits[(static_cast<std::uint64_t>(session) >> shift) & 0xf];
  return key;
}

Task<Result<bool>> OrphanDetector::Mark(OpContext context, std::vector<Record*> records) {
  std::vector<std::int64_t> unknown;
  std::string request = EncodeShard(shard_);
  for (Record* const record : records) {
    if (!record->owner) continue;
    const auto [entry, added] = ended_.try_emplace(*record->owner, false);
    record->orphaned = entry->second;
    if (!added) continue;
    unknown.push_back(entry->first);
    AppendGetVersion(request, SessionKey(entry->first));
  }
  if (unknown.empty()) co_return true;

  // A session's key is private to Oxia, so its absence only selects the sessions that are worth a write.
  const Result<std::vector<MaybeRecord>> stored =
      co_await client_.Read(context, shard_, std::move(request), unknown.size());
  const StatusCode code = stored.status().code();
  const bool refused = code == StatusCode::kInvalidArgument || code == StatusCode::kPermissionDenied;
  if (!refused) LS_CO_TRY(stored.status());
  std::vector<std::int64_t> suspects;
  for (std::size_t i = 0; i < unknown.size(); ++i) {
    if (refused || !(*stored)[i]) suspects.push_back(unknown[i]);
  }
  if (suspects.empty()) co_return true;
  LS_CO_ASSIGN(const std::vector<bool> ended, co_await RefusesWrites(context, suspects));
  for (std::size_t i = 0; i < suspects.size(); ++i) ended_[suspects[i]] = ended[i];
  co_return std::find(ended.begin(), ended.end(), true) == ended.end();
}

Task<Result<std::vector<bool>>> OrphanDetector::RefusesWrites(OpContext context, std::vector<std::int64_t> sessions) {
  const auto group = std::make_shared<WriteGroup>(client_.runtime().executor);
  group->probe = true;
  for (const std::int64_t session : sessions) {
    const PutFields put{kSessionProbeKey, kSessionProbeKey, "", std::nullopt, session};
    AddWrite(*group, WriteKind::kPut, EncodePut(put));
  }
  AddWrite(*group, WriteKind::kDelete, EncodeDelete(kSessionProbeKey, kSessionProbeKey, std::nullopt));
  co_await client_.Write(context, shard_, group);
  std::vector<bool> refused;
  for (std::size_t i = 0; i < sessions.size(); ++i) {
    const Result<WriteResult>& result = *group->ops[i].result;
    // The caller is reading, and a read is never indeterminate.
    if (result.status().code() == StatusCode::kIndeterminate) co_return result.status().As(StatusCode::kUnavailable);
    LS_CO_TRY(result.status());
    refused.push_back(result->status == OpStatus::kNoSession);
  }
  co_return refused;
}

Task<Status> RemoveOrphans(Client& client, OpContext context, ShardId shard, std::vector<Record*> records) {
  std::erase_if(records, [](const Record* record) { return !record->orphaned; });
  if (records.empty()) co_return OkStatus();
  const auto group = std::make_shared<WriteGroup>(client.runtime().executor);
  for (const Record* const record : records) {
    AddWrite(*group, WriteKind::kDelete, EncodeDelete(std::nullopt, record->key, record->version));
  }
  co_await client.Write(context, shard, group);
  for (const WriteOp& op : group->ops) LS_CO_TRY(op.result->status());
  co_return OkStatus();
}

}  // namespace lakestream::oxia
