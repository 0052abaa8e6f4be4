#include "meta/journal/lmdb_working_copy.h"

#include <stop_token>
#include <utility>

#include "base/try.h"
#include "meta/lmdb/lmdb_snapshot.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

constexpr std::size_t kCursorBlockBytes = std::size_t{1} << 20;

/// Blocks.
Result<std::optional<LmdbUpdate>> RunStep(const WorkingCopy::Step& step, std::string_view position) {
  LS_ASSIGN(JournalHead head, DecodeJournalHead(position));
  LS_ASSIGN(const JournalUpdate update, Wait(step(std::move(head))));
  if (!update) return std::optional<LmdbUpdate>();
  const JournalHead& next = update->head;
  const std::shared_ptr<const std::vector<RecordEffect>> changes(update, &update->changes);
  return std::optional(LmdbUpdate{changes, EncodeJournalHead(next), next.next_version, next.last_created_ms});
}

class FileCursor final : public RecordCursor {
 public:
  FileCursor(Runtime& runtime, std::unique_ptr<LmdbCopyReader> reader, JournalHead head)
      : runtime_(runtime), reader_(std::move(reader)), head_(std::move(head)) {}

  /// Blocks. Without `positioned`, the head has only the file's counters.
  static Result<std::unique_ptr<RecordCursor>> Open(Runtime& runtime, const std::string& file, bool positioned) {
    LS_ASSIGN(std::unique_ptr<LmdbCopyReader> reader, LmdbCopyReader::Open(file));
    JournalHead head;
    head.next_version = reader->state().next_version;
    head.last_created_ms = reader->state().last_created_ms;
    if (positioned) {
      LS_ASSIGN(head, DecodeJournalHead(reader->state().position));
    }
    return std::unique_ptr<RecordCursor>(std::make_unique<FileCursor>(runtime, std::move(reader), std::move(head)));
  }

  const JournalHead& head() const override { return head_; }

  Task<Result<std::vector<RecordEffect>>> Next() override {
    return RunBlocking(runtime_, [reader = reader_]() -> Result<std::vector<RecordEffect>> {
      std::vector<RecordEffect> block;
      const RecordSink add = [&block](const SnapshotRecord& record) {
        block.push_back({RecordEffect::Kind::kPut, std::string(record.key), Buffer::CopyOf(record.value),
                         record.version, record.created_ms});
        return OkStatus();
      };
      LS_TRY(reader->Read(kCursorBlockBytes, add).status());
      return block;
    });
  }

 private:
  Runtime& runtime_;
  const std::shared_ptr<LmdbCopyReader> reader_;
  const JournalHead head_;
};

}  // namespace

/// Owns all that the writing thread uses, because that thread may outlive the store, and serve other stores.
class LmdbWorkingCopy::Replication final : public LmdbReplication {
 public:
  Replication(std::shared_ptr<Journal> journal, std::unique_ptr<CopyFolder> folder, double entries_per_second)
      : journal_(std::move(journal)),
        folder_(std::move(folder)),
        writer_(*journal_, *folder_, folder_->id(), entries_per_second) {}

  Runtime& runtime() { return journal_->runtime(); }
  CopyFolder& folder() { return *folder_; }
  JournalWriter& writer() { return writer_; }

  void AwaitTurn() override {
    const MonotonicTime turn = writer_.NextTurn();
    if (turn > runtime().Now()) (void)Wait(SleepUntil(runtime(), Context(), turn));
  }

  Result<std::optional<LmdbUpdate>> Recover(std::string_view position) override {
    return RunStep([this](JournalHead head) { return writer_.Recover(Context(), std::move(head)); }, position);
  }

  Result<std::optional<std::string>> Commit(std::string_view position, std::vector<RecordEffect> changes,
                                            std::int64_t next_version, std::int64_t last_created_ms) override {
    LS_ASSIGN(const JournalHead head, DecodeJournalHead(position));
    if (changes.empty() && !JournalWriter::NeedsVersions(head, next_version)) return std::optional<std::string>();
    JournalEntry entry = NextEntry(head, std::move(changes));
    entry.head.next_version = next_version;
    entry.head.last_created_ms = last_created_ms;
    LS_ASSIGN(const JournalUpdate stored, Wait(writer_.Append(Context(), head, std::move(entry))));
    return std::optional(EncodeJournalHead(stored->head));
  }

  void Cancel() override { cancel_.request_stop(); }

 private:
  OpContext Context() const { return OpContext().WithCancel(cancel_.get_token()); }

  const std::shared_ptr<Journal> journal_;
  const std::unique_ptr<CopyFolder> folder_;
  JournalWriter writer_;
  std::stop_source cancel_;
};

Task<Result<std::unique_ptr<LmdbWorkingCopy>>> LmdbWorkingCopy::Open(std::shared_ptr<Journal> journal,
                                                                     std::unique_ptr<CopyFolder> folder, bool create,
                                                                     double entries_per_second) {
  const auto replication = std::make_shared<Replication>(std::move(journal), std::move(folder), entries_per_second);
  LmdbOptions options;
  options.directory = replication->folder().path() + "/meta";
  options.create = create;
  options.replication = replication;
  LS_CO_ASSIGN(std::unique_ptr<LmdbMetadataStore> store,
               co_await LmdbMetadataStore::Open(replication->runtime(), OpContext(), options));
  co_return std::make_unique<LmdbWorkingCopy>(replication, std::move(store));
}

CopyFolder& LmdbWorkingCopy::folder() { return replication_->folder(); }
JournalWriter& LmdbWorkingCopy::writer() { return replication_->writer(); }

Task<Result<JournalHead>> LmdbWorkingCopy::Head(OpContext context) {
  LS_CO_ASSIGN(const std::string position, co_await store_->Position(std::move(context)));
  co_return DecodeJournalHead(position);
}

Task<Status> LmdbWorkingCopy::Advance(OpContext context, Step step) {
  return store_->Advance(std::move(context),
                         [step = std::move(step)](std::string_view position) { return RunStep(step, position); });
}

Task<Result<std::unique_ptr<RecordCursor>>> LmdbWorkingCopy::OpenCursor(OpContext context) {
  // A read transaction that lasted for a whole upload would keep the map from growing.
  Runtime& runtime = replication_->runtime();
  const std::string file = folder().path() + "/snapshot-" + runtime.random.Uuid();
  const Status copied = co_await store_->CopyTo(std::move(context), file);
  if (!copied.ok()) {
    unlink(file.c_str());
    co_return copied;
  }
  auto opening = RunBlocking(runtime, [&runtime, file] { return FileCursor::Open(runtime, file, true); });
  Result<std::unique_ptr<RecordCursor>> cursor = co_await opening;
  unlink(file.c_str());
  co_return cursor;
}

Task<Result<std::unique_ptr<RecordCursor>>> OpenFileCursor(Runtime& runtime, std::string file) {
  return RunBlocking(runtime, [&runtime, file = std::move(file)] { return FileCursor::Open(runtime, file, false); });
}

}  // namespace lakestream
