#include "log/space/usage.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/index_key.h"
#include "log/gc/adopted_files.h"
#include "log/gc/candidate_list.h"
#include "log/gc/name_scan.h"
#include "log/gc/object_names.h"
#include "log/gc/segment_references.h"
#include "log/holds/pin_checker.h"
#include "objstore/iterator.h"

namespace lakestream {
namespace {

void AddToShare(Usage::Share& share, const ObjectInfo& object, std::optional<std::int64_t> due_ms = std::nullopt) {
  ++share.objects;
  share.bytes += static_cast<std::int64_t>(object.size);
  if (!due_ms) return;
  share.first_due_ms = std::min(share.first_due_ms.value_or(*due_ms), *due_ms);
  share.last_due_ms = std::max(share.last_due_ms.value_or(*due_ms), *due_ms);
}

class UsageScan {
 public:
  UsageScan(Runtime& runtime, MetadataStore& meta, OpContext context, Duration grace, Duration wait,
            std::set<LogId> keyed_logs)
      : runtime_(runtime),
        meta_(meta),
        context_(std::move(context)),
        now_ms_(ToMillis(runtime.clock.Wall())),
        grace_ms_(ToMillis(grace)),
        wait_ms_(ToMillis(wait)),
        keyed_logs_(std::move(keyed_logs)),
        pins_(meta) {}

  Task<Result<Usage>> Run(ObjectStore& wal, ObjectStore& compacted) {
    LS_CO_TRY(co_await ReadReferences());
    LS_CO_ASSIGN(usage_.holds, co_await pins_.Refresh(context_));
    usage_.pins.assign(pins_.pins().rbegin(), pins_.pins().rend());
    LS_CO_ASSIGN(const CandidateBase base, co_await ReadCandidateBase(meta_, context_));
    if (base.result) {
      usage_.last_collection_ms = base.ended_ms;
      candidates_.emplace(meta_, context_, *base.result);
      co_await NextCandidate();
    }
    // In the order of the candidates.
    LS_CO_TRY(co_await AddRoot(ObjectRoot::kCompacted, compacted));
    LS_CO_TRY(co_await AddRoot(ObjectRoot::kWal, wal));
    co_return std::move(usage_);
  }

 private:
  void SortReferences() {
    std::ranges::sort(references_);
    references_.erase(std::unique(references_.begin(), references_.end()), references_.end());
  }

  Task<Status> ReadReferences() {
    std::size_t sort_at = 1 << 20;
    const NameScan::Sink take = [this, &sort_at](std::uint64_t reference, const std::string& record_key) {
      references_.push_back(reference);
      if (!keyed_logs_.empty()) {
        const Result<IndexKey> key = IndexKey::Decode(record_key);
        if (key.ok() && keyed_logs_.contains(key->log)) keyed_references_.insert(reference);
      }
      if (references_.size() < sort_at) return;
      SortReferences();
      sort_at = std::max(sort_at, 2 * references_.size());
    };
    NameScan names(runtime_, meta_, context_, take);
    LS_CO_TRY(co_await names.ReadWork());
    LS_CO_TRY(co_await names.ScanIndex());
    SortReferences();
    co_return OkStatus();
  }

  /// A pass may replace the candidates meanwhile. The remaining objects are then taken to have just begun waiting.
  Task<void> NextCandidate() {
    const Status advanced = co_await candidates_->Advance();
    if (!advanced.ok() || candidates_->current() == nullptr) candidates_.reset();
  }

  Task<Status> AddRoot(ObjectRoot root, ObjectStore& store) {
    AdoptedFiles adopted(runtime_, meta_);
    for (auto objects = IterateObjects(store, context_, "", "", 10'000); !objects.done();) {
      LS_CO_ASSIGN(const std::vector<ObjectInfo> page, co_await objects.NextPage());
      LS_CO_ASSIGN(const std::vector<std::uint64_t> segments, co_await FindReferencedSegments(meta_, context_, page));
      LS_CO_TRY(co_await adopted.Learn(context_, page));
      for (const ObjectInfo& object : page) {
        const std::optional<std::uint64_t> reference = adopted.ReferenceOf(root, object.key);
        if (!reference) {
          AddToShare(usage_.foreign, object);
        } else if (root == ObjectRoot::kCompacted && keyed_references_.contains(*reference)) {
          AddToShare(usage_.awaiting_key_compaction, object);
        } else if (std::ranges::binary_search(references_, *reference) ||
                   std::ranges::binary_search(segments, *reference)) {
          AddToShare(root == ObjectRoot::kWal ? usage_.awaiting_compaction : usage_.compacted, object);
        } else {
          LS_CO_TRY(co_await AddUnreferenced(root, object));
        }
      }
    }
    co_return OkStatus();
  }

  Task<Status> AddUnreferenced(ObjectRoot root, const ObjectInfo& object) {
    const std::string name = RootedName{root, object.key}.ToString();
    while (candidates_ && candidates_->current()->object < name) co_await NextCandidate();
    std::int64_t candidate_since_ms = std::max(now_ms_, ToMillis(object.modified) + grace_ms_);
    if (candidates_ && candidates_->current()->object == name) {
      candidate_since_ms = candidates_->current()->since_ms.value_or(*usage_.last_collection_ms);
    }
    const std::int64_t due_ms = candidate_since_ms + wait_ms_;
    LS_CO_ASSIGN(const BackupPin* const pin, co_await pins_.Find(context_, name));
    if (pin != nullptr && !pin->running()) {
      AddToShare(usage_.pinned, object, std::max(due_ms, pin->until_ms));
    } else {
      AddToShare(usage_.awaiting_deletion, object, due_ms);
    }
    co_return OkStatus();
  }

  Runtime& runtime_;
  MetadataStore& meta_;
  const OpContext context_;
  const std::int64_t now_ms_;
  const std::int64_t grace_ms_;
  const std::int64_t wait_ms_;
  const std::set<LogId> keyed_logs_;
  PinChecker pins_;
  std::set<std::uint64_t> keyed_references_;
  std::vector<std::uint64_t> references_;
  std::optional<CandidateReader> candidates_;
  Usage usage_;
};

}  // namespace

Task<Result<Usage>> MeasureUsage(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, ObjectStore& compacted,
                                 OpContext context, Duration grace, Duration wait, std::set<LogId> compacted_by_key) {
  UsageScan scan(runtime, meta, std::move(context), grace, wait, std::move(compacted_by_key));
  co_return co_await scan.Run(wal, compacted);
}

}  // namespace lakestream
