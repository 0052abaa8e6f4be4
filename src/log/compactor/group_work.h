#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "log/compactor/compactor.h"
#include "log/compactor/file_uploads.h"
#include "log/compactor/range_spool.h"
#include "log/compactor/range_work.h"
#include "log/compactor/section_reader.h"
#include "log/compactor/section_sort.h"
#include "runtime/gate.h"

namespace lakestream {

/// Writes the compacted files of many logs' ranges. Each WAL object is read once for all of them, about in the order in
/// which they were written; entries wait in memory until those before them are there, go into a few open files as they
/// come, or into a scratch file when memory is short. What fails of one log stops none of the others. Use it once.
///
/// Fetches and uploads run in sliding windows beside the encoding. They never touch a spool, so spools need no lock.
class GroupWork {
 public:
  /// All of `parts` outlives this, and so does `sort`, whose slices then take the place of the objects that it holds.
  GroupWork(const CompactorParts& parts, const CompactorOptions& options, std::vector<RangeWork> work,
            const SectionSort* sort = nullptr);

  /// One answer for each range, in the order given.
  Task<std::vector<RangeFiles>> Run(OpContext context);
  const WorkCost& cost() const { return cost_; }

 private:
  struct Place {
    std::size_t range;
    std::size_t record;
  };
  struct Object {
    std::string name;
    std::optional<SectionSort::SliceId> slice;  ///< in place of a name
    std::uint32_t part = 0;                     ///< of the sort; the logs of one are finished before the next is read
    std::int64_t created_ms = 0;  ///< of the first index record that names it
    std::int64_t bytes = 0;       ///< at most so many are fetched
    std::vector<Place> places;
  };
  struct Fetch {
    std::vector<Place> places;
    std::int64_t bytes = 0;
    Future<SectionReader::Answer> answer;
  };

  void MakeSpools();
  void FindObjects();
  /// Whether the fetch window has room for the next object, and whether memory has.
  bool WindowHasRoom() const;
  bool MemoryHasRoom() const;
  void FillWindow(const OpContext& context);
  void StartFetch(const OpContext& context);
  Task<void> RunFetch(OpContext context, const Object* object, std::vector<WantedSection> wanted,
                      Future<SectionReader::Answer> answer);
  void TakeFetched(Fetch fetch);
  Task<Status> FetchAll(OpContext context);
  /// Encodes what is worth it, and lets memory go until the fetch window is full.
  Task<Status> Relieve(OpContext context);
  RangeSpool* Fullest();
  /// `fullest`, and for each further encoder a log that has at least `least_bytes` to write.
  std::vector<RangeSpool*> WithOthers(RangeSpool* fullest, std::int64_t least_bytes);
  /// Drains the spools side by side, and seals those that are complete.
  Task<void> Encode(OpContext context, std::vector<RangeSpool*> spools);
  Task<Status> SpillOldest();
  Task<Status> SealInTurn(OpContext context, const std::vector<RangeSpool*>* order, std::atomic<std::size_t>* next);
  Task<std::vector<RangeFiles>> FinishAll(OpContext context);

  Runtime& runtime_;
  ScratchSpace& scratch_space_;
  const CompactorOptions options_;
  const SectionSort* const sort_;
  const std::int64_t payload_budget_;  ///< for fetched payloads, in flight or not
  const std::shared_ptr<MemoryGauge> gauge_;
  SectionReader reader_;
  FileUploads uploads_;
  std::vector<RangeWork> ranges_;  ///< until the spools have them
  std::vector<std::unique_ptr<RangeSpool>> spools_;
  std::vector<Object> objects_;
  std::size_t next_object_ = 0;
  std::deque<Fetch> window_;  ///< started and not taken yet, in order
  std::int64_t window_bytes_ = 0;
  std::atomic<std::int64_t> in_flight_bytes_{0};  ///< of the window, and not in `gauge_` yet
  std::deque<RangeSpool*> complete_;              ///< all their pieces are here; not sealed yet
  std::deque<std::vector<Place>> in_memory_;  ///< by object, oldest first; some may have gone since
  std::unique_ptr<ScratchFile> scratch_;
  WorkCost cost_;
  Gate fetches_;  ///< last: its tasks use everything above
};

}  // namespace lakestream
