#include "meta/record_update.h"

#include <utility>

#include "base/try.h"
#include "runtime/backoff.h"

namespace lakestream {
namespace {

Task<Status> ApplyRecordChange(MetadataStore& metadata, OpContext op, const RecordUpdate& update, RecordChange change) {
  if (change.action == RecordChange::Action::kDelete) {
    WriteGuard guard;
    guard.delete_version = change.version;
    co_return co_await metadata.Delete(op, update.partition, update.key, guard);
  }
  if (!change.version && update.create) co_return co_await update.create(change.value);
  Task<Result<WriteAnswer>> write =
      WriteIfUnchanged(metadata, op, update.partition, update.key, change.value, change.version);
  const Result<WriteAnswer> written = co_await write;
  co_return written.status();
}

}  // namespace

bool IsConflict(const Status& written) {
  return written.code() == StatusCode::kPreconditionFailed || written.code() == StatusCode::kAlreadyExists;
}

std::optional<std::int64_t> VersionRead(const ReadAnswer& answer) {
  return answer ? std::optional(answer->version) : std::nullopt;
}

Task<Result<WriteAnswer>> WriteIfUnchanged(MetadataStore& metadata, OpContext op, Partition partition, std::string key,
                                           Buffer value, std::optional<std::int64_t> version, WriteGuard guard) {
  if (!version) {
    return metadata.CreateIfAbsent(std::move(op), std::move(partition), std::move(key), std::move(value),
                                   std::move(guard));
  }
  return metadata.CompareAndSet(std::move(op), std::move(partition), std::move(key), std::move(value), *version,
                                std::move(guard));
}

Task<Status> UpdateRecord(MetadataStore& metadata, OpContext op, RecordUpdate update) {
  for (int attempt = 0; attempt < update.attempts; ++attempt) {
    if (attempt > 0 && update.backoff) LS_CO_TRY(co_await update.backoff(attempt - 1));
    LS_CO_ASSIGN(RecordChange change, co_await update.decide());
    if (change.action == RecordChange::Action::kNone) co_return OkStatus();
    const Status written = co_await ApplyRecordChange(metadata, op, update, std::move(change));
    if (!IsConflict(written)) co_return written;
  }
  co_return Unavailable("a record is being changed concurrently; try again").With("key", update.key);
}

Task<Status> UpdateRecord(Runtime& runtime, MetadataStore& metadata, OpContext op, std::string key, RecordEdit edit) {
  static constexpr Backoff kBackoff{std::chrono::milliseconds(2), std::chrono::milliseconds(200)};
  const auto decide = [&]() -> Task<Result<RecordChange>> {
    LS_CO_ASSIGN(const ReadAnswer current, co_await metadata.Get(op, Partition::OfKey(key), key));
    const std::string_view before = current ? current->value.text() : std::string_view();
    Task<Result<std::string>> editing = RunBlocking(runtime, [&edit, before] { return edit(before); });
    LS_CO_ASSIGN(std::string after, co_await editing);
    if (after == before && (after.empty() || metadata.capabilities().definite_answers)) co_return RecordChange();
    if (after.empty()) co_return RecordChange::Delete(current->version);
    co_return RecordChange::Write(VersionRead(current), Buffer(std::move(after)));
  };
  const RecordUpdate update{
      .partition = Partition::OfKey(key), .key = key, .attempts = 30, .decide = decide, .backoff = [&](int retry) {
        return kBackoff.Sleep(runtime, op, retry);
      }};
  co_return co_await UpdateRecord(metadata, op, update);
}

}  // namespace lakestream
