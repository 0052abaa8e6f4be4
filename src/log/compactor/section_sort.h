#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "log/compactor/compactor.h"
#include "log/compactor/section_reader.h"
#include "log/compactor/wal_window.h"

namespace lakestream {

/// A copy of a window's WAL sections in which the logs of each *part* lie together. It consists of *runs*, each with
/// the sections of some consecutive objects, and a run has one *slice* per part.
///
/// It is only a cache: index records select the sections, each is checked against its record, and whatever is missing
/// or damaged is read from the WAL root. Thread safety: one caller at a time, except that const methods may overlap.
class SectionSort {
 public:
  using Part = std::vector<WalWindow::Log>;
  /// The position of each object's name in the window.
  using ObjectNumbers = std::unordered_map<std::string_view, std::uint32_t>;

  struct SliceId {
    std::uint32_t run = 0;
    std::uint32_t part = 0;
    friend auto operator<=>(const SliceId&, const SliceId&) = default;
  };

  /// `compactor` and `numbers` outlive this. Runs go to the compacted root unless `use_scratch` and there is room.
  SectionSort(const Compactor& compactor, const ObjectNumbers& numbers, const std::vector<Part>& parts,
              bool use_scratch);

  /// Fetches each object whole, and sorts it in. One that is missing or damaged is left out. `objects` outlives the
  /// call. Errors: those of the WAL root if a whole batch of fetches fails, and of the compacted root.
  Task<Status> AddObjects(OpContext context, std::span<const WalWindow::Object> objects, CompactionTotals* totals);
  /// Sorts in one part of a coarser sort, which outlives the call. Errors: as AddObjects.
  Task<Status> AddPart(OpContext context, const SectionSort* coarser, std::uint32_t part, CompactionTotals* totals);
  /// Call it once, after the last addition.
  Task<Status> Finish(OpContext context, CompactionTotals* totals);

  std::uint32_t PartOf(LogId log) const;
  /// The slice that has the section, if any does.
  std::optional<SliceId> Find(LogId log, std::string_view location) const;
  std::int64_t BytesOf(SliceId id) const { return runs_[id.run][id.part].bytes; }
  /// As SectionReader::Read, for sections that Find places in the slice. `reader` fetches those that it lacks.
  Task<SectionReader::Answer> Read(OpContext context, SliceId id, std::vector<WantedSection> wanted,
                                   SectionReader& reader, std::shared_ptr<MemoryGauge> gauge) const;

  /// Deletes the runs in the compacted root. What a failure leaves is garbage, like a collector's probe.
  Task<void> Discard(OpContext context);

 private:
  static constexpr std::uint32_t kNone = UINT32_MAX;

  struct Slice {
    std::uint64_t offset = 0;
    std::uint32_t bytes = 0;  ///< 0: it is empty, or could not be stored
    std::uint32_t crc = 0;
    std::uint32_t object = kNone;  ///< in `stored_objects_`; otherwise it is in `memory_` or in scratch space
  };
  struct Member {
    std::uint32_t part = 0;
    std::int64_t first_ms = 0;
  };
  /// What is fetched and sorted in at a time.
  struct Batch {
    std::vector<Task<Result<Buffer>>> fetches;
    std::vector<const WalWindow::Object*> objects;  ///< empty if the fetches return slices
  };

  bool HasRoom(const Batch& batch, std::int64_t bytes) const;
  Task<Status> AddBatch(OpContext context, Batch batch, CompactionTotals* totals);
  void SplitObject(const WalWindow::Object& object, std::uint64_t member, const Buffer& bytes,
                   std::vector<BufferChain>& parts);
  void SplitSlice(const Buffer& slice, std::vector<BufferChain>& parts);
  Task<Status> StoreRun(OpContext context, CompactionTotals* totals);
  Task<Status> PutRun(OpContext context, std::vector<BufferChain> slices, std::size_t run);
  Task<Result<Buffer>> ReadSlice(OpContext context, SliceId id) const;

  const CompactorParts& stores_;
  const CompactorOptions& options_;
  const ObjectNumbers& numbers_;
  std::unordered_map<LogId, Member> members_;
  bool use_scratch_;

  std::vector<BufferChain> open_;  ///< the slices of the next run
  std::int64_t open_bytes_ = 0;
  /// A complete run that goes to the compacted root while the next batch is fetched.
  std::vector<BufferChain> unsent_;

  std::vector<std::uint32_t> run_of_;  ///< by object number
  std::vector<std::vector<Slice>> runs_;
  std::vector<Buffer> memory_;  ///< the slices of the only run
  std::unique_ptr<ScratchFile> scratch_;
  std::vector<std::string> stored_objects_;
};

}  // namespace lakestream
