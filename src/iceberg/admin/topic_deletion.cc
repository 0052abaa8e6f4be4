#include "iceberg/admin/topic_deletion.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "api/direct_catalog.h"
#include "api/engine_access.h"
#include "base/logging.h"
#include "base/try.h"
#include "format/topic_record.h"
#include "iceberg/admin/table_record.h"
#include "log/catalog/binding.h"
#include "log/deployment/deployment.h"
#include "log/trim/table_offset.h"
#include "model/table_config.h"
#include "topic/topic_reader.h"

namespace lakestream::iceberg {
namespace {

constexpr Duration kDeletionNoteTimeout = std::chrono::seconds(10);

/// Returns how many offsets the table may lack.
Task<Result<std::int64_t>> StoreTopicEnd(Deployment& deployment, OpContext context, const StreamMetadata& stream) {
  MetadataStore& meta = deployment.metadata();
  const TopicReader reader(deployment.reader());
  LS_CO_ASSIGN(const std::vector<Result<PartitionRange>> ranges, co_await reader.Ranges(context, stream.logs));
  std::int64_t end = 0;
  for (const Result<PartitionRange>& range : ranges) {
    LS_CO_TRY(range.status());
    end += range->stable.value();
  }
  const std::string& name = stream.id.name;
  Result<TableRecord> record =
      co_await ReadTableRecord(meta, context, TopicOfStreamName(name), name.substr(name.size() - kTopicIdLength));
  if (record.status().code() == StatusCode::kNotFound) co_return end;
  LS_CO_TRY(record.status());
  record->topic_end = end;
  LS_CO_TRY(co_await WriteTableRecord(meta, context, *record));
  std::int64_t lag = 0;
  for (std::size_t p = 0; p < ranges.size(); ++p) {
    const LogId log = stream.logs[p];
    LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(context, Partition::OfLog(log), TableOffsetKey(log)));
    LS_CO_ASSIGN(const Offset next, DecodeTableOffset(stored));
    lag += std::max<std::int64_t>(ranges[p]->stable - next, 0);
  }
  co_return lag;
}

}  // namespace

Task<void> NoteTopicDeletion(const StreamCatalog& catalog, OpContext context, std::string name) {
  context = context.WithDeadline(RuntimeOf(catalog).Now() + kDeletionNoteTimeout);
  const Result<StreamMetadata> stream = co_await direct::LoadStream(catalog, context, std::move(name));
  if (!stream.ok() || !IsTopicStreamName(stream->id.name) || !model::ParseTableConfig(stream->properties)) co_return;
  const Result<std::int64_t> lag = co_await StoreTopicEnd(DeploymentOf(catalog), context, *stream);
  if (lag.ok() && *lag == 0) co_return;
  const Status why = lag.ok() ? NotFound("its last records have not reached it").With("offsets", *lag) : lag.status();
  LogMessage(LogLevel::kWarning, "deleting a topic may leave a gap in its table",
             why.With("topic", TopicOfStreamName(stream->id.name)));
}

}  // namespace lakestream::iceberg
