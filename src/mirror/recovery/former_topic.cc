#include "mirror/recovery/former_topic.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/topic_record.h"

namespace lakestream::mirror {

FormerTopic::FormerTopic(Runtime& runtime, Deployment& deployment)
    : scratch_(runtime, MemoryMetadataOptions{.shards = 1}),
      homes_(scratch_),
      reader_(runtime, scratch_, deployment.wal(), deployment.compacted(), homes_, deployment.options().reader) {}

void FormerTopic::Add(std::string_view key, std::string_view value) {
  references_.Add(key, value);
  // With one shard, any partition will do, and a write without a condition cannot fail.
  (void)scratch_.backend()->Apply(0, {Partition::Named("scratch"), std::string(key), Buffer::CopyOf(value)});
}

std::string FormerTopic::topic_id() const { return stream.id.name.substr(stream.id.name.size() - kTopicIdLength); }

Task<void> FormerTopic::Open(OpContext context) {
  homes_.Remember(stream);
  parts.resize(std::max(parts.size(), stream.logs.size()));
  for (std::size_t i = 0; i < stream.logs.size(); ++i) {
    if (parts[i].loaded.ok()) parts[i].loaded = co_await OpenPart(context, stream.logs[i], &parts[i]);
  }
}

Task<Status> FormerTopic::OpenPart(OpContext context, LogId log, Part* part) {
  LS_CO_ASSIGN(const ReadAnswer stored, co_await scratch_.Get(context, Partition::OfLog(log), LedgerKey(log)));
  part->has_ledger = stored.has_value();
  if (stored) {
    // Nobody will end them, and they would hide all later records.
    LS_CO_ASSIGN(Ledger ledger, DecodeLedger(stored->value.span(), stored->key));
    part->aborted = ledger.entries;
    for (const LedgerEntry& open : part->aborted) ledger.Close(open.transaction, false);
    Add(stored->key, EncodeLedger(ledger).text());
  }
  const TopicReader topic = reader();
  LS_CO_ASSIGN(const auto ranges, co_await topic.Ranges(context, std::vector<LogId>(1, log)));
  LS_CO_ASSIGN(part->range, ranges[0]);
  std::erase_if(part->aborted, [part](const LedgerEntry& open) { return open.begin >= part->range.end; });
  co_return OkStatus();
}

}  // namespace lakestream::mirror
