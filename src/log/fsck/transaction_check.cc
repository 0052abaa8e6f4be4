#include "log/fsck/transaction_check.h"

#include "base/parse_number.h"
#include "format/share_record.h"
#include "format/transaction_records.h"

namespace lakestream {
namespace {

Task<Result<bool>> HasAllPages(FsckJob& job, LogId log, const Ledger& ledger) {
  std::int64_t next = ledger.floor;
  while (next < ledger.paged) {
    LS_CO_ASSIGN(const ReadAnswer stored, co_await job.Get(Partition::OfLog(log), HiddenPageKey(log, next)));
    if (!stored) co_return false;
    const Result<HiddenPage> page = DecodeHiddenPage(stored->value.span(), stored->key);
    // It is reported as a record of its own.
    if (!page.ok()) co_return true;
    if (page->first != next) co_return false;
    next = page->last;
  }
  co_return next == ledger.paged;
}

}  // namespace

Task<Status> CheckTransactionRecord(FsckJob& job, const MetadataRecord& record) {
  const bool of_share_group = IsShareKey(record.key);
  const std::optional<Description> described = of_share_group
                                                   ? DescribeShareRecord(record.value.span(), record.key)
                                                   : DescribeTransactionRecord(record.key, record.value.span());
  if (!described) co_return OkStatus();
  Status damage = described->damage;
  const std::size_t name = record.key.rfind('/');
  const auto id = LeadingNumber<std::int64_t>(record.key.substr(record.key.rfind('/', name - 1) + 1));
  if (const LogId log(id); damage.ok() && record.key == LedgerKey(log)) {
    LS_CO_ASSIGN(const Ledger ledger, DecodeLedger(record.value.span(), record.key));
    LS_CO_ASSIGN(const bool complete, co_await HasAllPages(job, log, ledger));
    if (complete) co_return OkStatus();
    // Pages are deleted after their ledger has changed.
    LS_CO_ASSIGN(const bool stands, co_await job.StillStands(Partition::OfLog(log), record.key, record.version));
    if (stands) damage = Corrupt("a page of aborted transactions is missing");
  }
  if (damage.ok()) co_return OkStatus();
  std::string_view remedy =
      "restore a backup, which takes the whole deployment back to its time, or delete this topic with all its records";
  if (record.key.starts_with(kTransactionPrefix))
    remedy = "lakestream restore --discard-transaction, which aborts what is still open of this ID's transaction";
  if (record.key.starts_with(kPendingOffsetsPrefix))
    remedy = "lakestream group delete, which deletes all committed offsets of this record's group";
  if (of_share_group)
    remedy =
        "reset the share group's offsets of this partition; the earliest offset repeats records, and the latest skips "
        "them";
  if (damage.code() == StatusCode::kUnimplemented) remedy = "upgrade";
  job.Report(Finding(FindingKind::kUnreadableRecord)
                 .With("record", record.key)
                 .With("why", damage.message())
                 .With("remedy", remedy));
  co_return OkStatus();
}

}  // namespace lakestream
