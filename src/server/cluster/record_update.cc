#include "server/cluster/record_update.h"

#include "base/try.h"
#include "runtime/backoff.h"

namespace lakestream::server {
namespace {

constexpr int kMaxUpdateAttempts = 30;
constexpr Backoff kConflictBackoff{std::chrono::milliseconds(2), std::chrono::milliseconds(200)};

Task<Status> ReplaceRecord(MetadataStore& metadata, OpContext op, std::string key, const ReadAnswer& current,
                           Buffer value) {
  const Partition partition = Partition::OfKey(key);
  if (!current) {
    const Result<WriteAnswer> created = co_await metadata.CreateIfAbsent(op, partition, key, value);
    co_return created.status();
  }
  if (value.empty()) {
    WriteGuard guard;
    guard.delete_version = current->version;
    co_return co_await metadata.Delete(op, partition, key, guard);
  }
  const Result<WriteAnswer> replaced = co_await metadata.CompareAndSet(op, partition, key, value, current->version);
  co_return replaced.status();
}

}  // namespace

Task<Status> UpdateRecord(Runtime& runtime, MetadataStore& metadata, OpContext op, std::string key, RecordEdit edit) {
  for (int attempt = 0; attempt < kMaxUpdateAttempts; ++attempt) {
    LS_CO_ASSIGN(const ReadAnswer current, co_await metadata.Get(op, Partition::OfKey(key), key));
    const std::string_view before = current ? current->value.text() : std::string_view();
    Task<Result<std::string>> editing = RunBlocking(runtime, [&edit, before] { return edit(before); });
    LS_CO_ASSIGN(std::string after, co_await editing);
    // Writing the same value changes the version, which stops an earlier write with an unknown outcome.
    if (after == before && (after.empty() || metadata.capabilities().definite_answers)) co_return OkStatus();
    const Status written = co_await ReplaceRecord(metadata, op, key, current, Buffer(std::move(after)));
    if (written.code() != StatusCode::kAlreadyExists && written.code() != StatusCode::kPreconditionFailed) {
      co_return written;
    }
    LS_CO_TRY(co_await kConflictBackoff.Sleep(runtime, op, attempt));
  }
  co_return Unavailable("too many concurrent updates; try again");
}

}  // namespace lakestream::server
