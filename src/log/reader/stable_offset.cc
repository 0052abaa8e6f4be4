#include "log/reader/stable_offset.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "format/ledger_notice.h"
#include "log/reader/silent_shard.h"
#include "runtime/backoff.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr Duration kFirstNoticeWait = std::chrono::milliseconds(250);
constexpr Backoff kNoticePolls = {std::chrono::milliseconds(1), std::chrono::milliseconds(50)};
constexpr int kNoticeRemovalAttempts = 5;

/// How long readers leave a notice to whoever has set it.
Duration NoticeWait(int notice) {
  if (notice < kFirstOpeningNotice) return Duration::zero();
  return kFirstNoticeWait * (1 << (std::min(notice, kLastOpeningNotice) - kFirstOpeningNotice));
}

Task<Result<LogEnds>> ConfirmStableOffset(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log,
                                          LogEnds ends) {
  const Partition partition = Partition::OfLog(log);
  const std::string key = LedgerKey(log);
  const std::int64_t version = ends.unconfirmed_ledger.value_or(-1);
  const Buffer without_notice = EncodeLedger(**ends.ledger);
  const MonotonicTime remove_at = runtime.Now() + NoticeWait(ends.notice);
  bool all_refused = true;
  for (int round = 0, attempts = 0; attempts < kNoticeRemovalAttempts; ++round) {
    if (runtime.Now() < remove_at) {
      LS_CO_TRY(co_await kNoticePolls.Sleep(runtime, context, round));
    } else {
      const Result<WriteAnswer> removed = co_await meta.CompareAndSet(context, partition, key, without_notice, version);
      if (removed.ok()) {
        ends.notice = kNoNotice;
        ends.unconfirmed_ledger.reset();
        co_return ends;
      }
      ++attempts;
      all_refused = all_refused && removed.status().code() != StatusCode::kIndeterminate;
    }
    LS_CO_ASSIGN(const ReadAnswer current, co_await meta.Get(context, partition, key));
    if (!current) co_return Fenced("the log has been deleted").With("log", log.value());
    if (current->version == version) continue;
    SetLedger(ends, current, nullptr);
    co_return ends;
  }
  if (all_refused) co_return ends;
  co_return Unavailable("the metadata store does not confirm the last stable offset").With("log", log.value());
}

}  // namespace

void SetLedger(LogEnds& ends, const ReadAnswer& ledger, const MetadataRecord* last) {
  ends.ledger = std::shared_ptr<const Ledger>();
  ends.notice = kNoNotice;
  ends.unconfirmed_ledger.reset();
  if (!ledger) return;
  Result<Ledger> decoded = DecodeLedger(ledger->value.span(), ledger->key);
  if (!decoded.ok()) {
    ends.ledger = decoded.status();
    return;
  }
  if (decoded->entries.empty()) ends.notice = NoticeOf(ledger->value.span());
  // Whoever replaces this version has read the log's end after it was written, and so has seen every older record.
  const bool has_grown = last != nullptr && last->version > ledger->version;
  if (ends.notice != kNoNotice && has_grown) ends.unconfirmed_ledger = ledger->version;
  ends.ledger = std::make_shared<const Ledger>(*std::move(decoded));
}

Task<void> ConfirmEnds(Runtime& runtime, MetadataStore& meta, OpContext context, std::span<const LogId> logs,
                       std::span<const std::size_t> places, std::span<Result<LogEnds>> ends) {
  std::vector<Task<Result<LogEnds>>> confirmations;
  confirmations.reserve(places.size());
  for (const std::size_t i : places)
    confirmations.push_back(ConfirmStableOffset(runtime, meta, context, logs[i], *ends[i]));
  const std::vector<Result<LogEnds>> confirmed = co_await WhenAll(runtime, std::move(confirmations));
  for (std::size_t k = 0; k < places.size(); ++k) {
    const Status status = confirmed[k].status();
    const bool silent = status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded;
    ends[places[k]] = silent ? SilentShard(logs[places[k]]).With("cause", status.message()) : confirmed[k];
  }
}

}  // namespace lakestream
