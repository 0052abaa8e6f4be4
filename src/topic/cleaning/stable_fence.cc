#include "topic/cleaning/stable_fence.h"

#include <string>

#include "base/try.h"
#include "format/ledger.h"
#include "log/trim/log_start.h"
#include "meta/record_update.h"

namespace lakestream {

/// Whoever opens a transaction reads the ledger, then the log's end, and writes the ledger only if it is unchanged. So
/// after any write of the ledger, new transactions begin at an end that was read during this call or later.
Task<Status> FenceStableOffset(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, Offset offset) {
  const Partition partition = Partition::OfLog(log);
  const std::string key = LedgerKey(log);
  LS_CO_ASSIGN(const ReadAnswer before, co_await meta.Get(context, partition, key));
  Status written;
  if (before) {
    const Result<WriteAnswer> set =
        co_await meta.CompareAndSet(context, partition, key, before->value, before->version);
    written = set.status();
  } else {
    const LogStart flag{.has_ledger = true};
    const Result<LogStart> flagged = co_await UpdateLogStart(runtime, meta, context, log, flag);
    LS_CO_TRY(flagged.status());
    const Buffer empty = EncodeLedger(Ledger());
    written = co_await CreateLogRecord(meta, context, log, key, empty);
  }
  if (!IsConflict(written)) LS_CO_TRY(written);

  LS_CO_ASSIGN(const ReadAnswer after, co_await meta.Get(context, partition, key));
  if (!after) co_return Fenced("the log has been deleted").With("log", log.value());
  LS_CO_ASSIGN(const Ledger ledger, DecodeLedger(after->value.span(), key));
  co_return ledger.Stable(offset) < offset ? PreconditionFailed("the last stable offset has stepped back") : OkStatus();
}

}  // namespace lakestream
