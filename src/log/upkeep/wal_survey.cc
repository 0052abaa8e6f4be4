#include "log/upkeep/wal_survey.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "base/try.h"
#include "format/collection_records.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/pack.h"
#include "format/wal_object.h"
#include "log/compactor/pooled_scan.h"
#include "log/fsck/object_check.h"
#include "log/key_ranges.h"

namespace lakestream {
namespace {

/// Busy logs are compacted sooner than this anyway, so their objects need not be read.
constexpr std::int64_t kMinSurveyedAgeMs = 30'000;
/// The index records of one object are not all created in the same millisecond.
constexpr std::int64_t kCreationSpreadMs = 1000;
/// A pack counts by its first member. The others count a little, for their index records.
constexpr double kObjectsPerMember = 0.125;
constexpr std::uint64_t kFirstHeaderBytes = 4096;
constexpr std::size_t kMaxCachedSections = 4'000'000;
constexpr std::size_t kSurveyedObjectsPerTurn = 64;
/// Nothing merges small files, so each range that a log has got in the last day doubles the dead bytes for which it
/// gets another. By default they begin at 16 KiB, which two ranges with their companions take on a disk.
constexpr int kMaxPriceDoublings = 6;
constexpr std::int64_t kRecentRangeMs = 86'400'000;
/// The next survey finds the logs that would need more rounds.
constexpr int kMaxChargingRounds = 8;

}  // namespace

struct WalSurvey::Scan {
  struct Log {
    bool trimmed = false;
    std::int64_t first_created_ms = 0;
    std::string first_object;
    double objects = 0;                 ///< a shared object counts by this log's share of its bytes
    std::int64_t first_pack_bytes = 0;  ///< referenced in `first_object`, if that is a pack
    std::int64_t first_raw_ms = std::numeric_limits<std::int64_t>::max();
    int recent_ranges = 0;
    double charged_bytes = 0;  ///< its share of the dead bytes in the objects that it keeps
    bool due = false;
    std::int64_t through_ms = 0;  ///< the time of the last of those objects

    /// The dead bytes that justify compacting it, as a fraction of the most.
    double price() const { return 1.0 / (1 << std::max(0, kMaxPriceDoublings - recent_ranges)); }
  };
  struct PartlyDeadObject {
    std::int64_t dead_bytes = 0;
    std::vector<Log*> keepers;
  };
  struct SharedObject {
    std::int64_t created_ms = 0;  ///< of its latest record
    std::int64_t payload_bytes = 0;
    std::int64_t referenced_bytes = 0;
  };

  /// Records that cannot be decoded are left to garbage collection and fsck, which report them.
  void Add(const MetadataRecord& record, std::int64_t now_ms) {
    const Result<IndexKey> key = IndexKey::Decode(record.key);
    if (!key.ok()) return;
    const Result<EntryIndexValue> index = DecodeEntryIndex(record.value.span(), record.key);
    if (!index.ok()) return;
    const auto [place, is_first] = logs.try_emplace(key->log);
    Log& log = place->second;
    if (is_first) {
      log = Log{key->end.value() > index->message_count, record.created_ms,
                std::string(ObjectOfLocation(index->location)), 0};
    }
    if (index->file_type != FileType::kRaw) {
      if (record.created_ms > now_ms - kRecentRangeMs) ++log.recent_ranges;
      return;
    }
    log.first_raw_ms = std::min(log.first_raw_ms, record.created_ms);
    if (const std::optional<PackMember> member = PackMember::Parse(index->location)) {
      if (member->pack == log.first_object) log.first_pack_bytes += index->entry_size_bytes;
      return AddMember(log, *member, *index, record.created_ms);
    }
    if (index->entry_size_bytes >= index->file_size) {
      log.objects += 1;
      return;
    }
    log.objects += static_cast<double>(index->entry_size_bytes) / static_cast<double>(index->file_size);
    if (std::cmp_greater_equal(shared.size(), 2 * kMaxReferencedObjects) && !shared.contains(index->location)) return;
    SharedObject& object = shared[index->location];
    object.created_ms = std::max(object.created_ms, record.created_ms);
    object.payload_bytes = index->file_size;
    object.referenced_bytes += index->entry_size_bytes;
  }

  /// Only the pack itself can tell whether all of it is referenced.
  void AddMember(Log& log, const PackMember& member, const EntryIndexValue& index, std::int64_t created_ms) {
    const double share = static_cast<double>(index.entry_size_bytes + 1) / static_cast<double>(index.file_size + 1);
    log.objects += member.frame_offset() == 0 ? share : share * kObjectsPerMember;
    if (std::cmp_greater_equal(shared.size(), 2 * kMaxReferencedObjects) && !shared.contains(member.pack)) return;
    SharedObject& pack = shared[member.pack];
    pack.created_ms = std::max(pack.created_ms, created_ms);
    pack.payload_bytes = std::numeric_limits<std::int64_t>::max();
  }

  /// True if the log was deleted, or if it was trimmed and now starts after the object.
  bool IsDead(LogId id, const std::string& name, const SharedObject& object) const {
    const auto found = logs.find(id);
    if (found == logs.end()) return true;
    const Log& log = found->second;
    const std::int64_t spread_ms = name.ends_with(kPackSuffix) ? 2 * kCreationSpreadMs : kCreationSpreadMs;
    return log.trimmed && log.first_created_ms >= object.created_ms - spread_ms && log.first_object != name;
  }

  void NoteDeadBytes(const std::string& name, const SharedObject& object, const Sections& sections) {
    PartlyDeadObject found;
    for (const auto& [id, bytes] : sections) {
      if (IsDead(id, name, object)) {
        found.dead_bytes += bytes;
        continue;
      }
      Log& log = logs.at(id);
      // A pack may hold trimmed entries ahead of the log's first record.
      if (log.trimmed && log.first_object == name && name.ends_with(kPackSuffix)) {
        found.dead_bytes += bytes - log.first_pack_bytes;
      }
      if (log.first_raw_ms <= object.created_ms) found.keepers.push_back(&log);
    }
    if (found.dead_bytes <= 0) return;
    for (Log* log : found.keepers) log->through_ms = std::max(log->through_ms, object.created_ms);
    partly_dead.push_back(std::move(found));
  }

  /// Divides each object's dead bytes among the logs that would still keep it, in proportion to their prices, and makes
  /// those due whose share reaches their price. Returns whether there were any, which raises the others' shares.
  bool ChargeKeepers(std::int64_t max_dead_bytes) {
    for (PartlyDeadObject& object : partly_dead) {
      std::erase_if(object.keepers, [](const Log* log) { return log->due; });
      double prices = 0;
      for (const Log* log : object.keepers) prices += log->price();
      for (Log* log : object.keepers)
        log->charged_bytes += static_cast<double>(object.dead_bytes) * log->price() / prices;
    }
    bool found = false;
    for (auto& [id, log] : logs) {
      if (std::exchange(log.charged_bytes, 0) > log.price() * static_cast<double>(max_dead_bytes))
        found = log.due = true;
    }
    return found;
  }

  /// The logs that reference at least half of the average, if all together reference too many objects.
  std::map<LogId, std::int64_t> Crowded(std::int64_t max_objects, std::int64_t now_ms) const {
    double total = 0;
    double uncompacted = 0;
    for (const auto& [id, log] : logs) {
      total += log.objects;
      uncompacted += log.objects > 0 ? 1 : 0;
    }
    std::map<LogId, std::int64_t> due;
    if (total <= static_cast<double>(max_objects)) return due;
    for (const auto& [id, log] : logs) {
      if (log.objects >= total / uncompacted / 2) due[id] = now_ms - kMinSurveyedAgeMs;
    }
    return due;
  }

  std::map<LogId, Log> logs;
  std::map<std::string, SharedObject> shared;
  std::vector<PartlyDeadObject> partly_dead;
};

Task<Result<WalSurvey::Sections>> WalSurvey::ReadSections(OpContext context, std::string object,
                                                          std::int64_t payload_bytes) {
  if (object.ends_with(kPackSuffix)) {
    LS_CO_ASSIGN(const WalContents pack, co_await FetchWalContents(wal_, context, object, 0));
    std::map<LogId, std::int64_t> logs;
    for (const WalContents::Object& member : pack.objects) {
      for (const WalSection& section : member.header.index.sections) logs[section.log] += section.PayloadBytes();
    }
    co_return Sections(logs.begin(), logs.end());
  }
  ByteRange range{0, kFirstHeaderBytes};
  LS_CO_ASSIGN(Buffer bytes, co_await wal_.Get(context, object, range));
  if (bytes.size() < sizeof(std::int32_t)) co_return Corrupt("the WAL object is truncated");
  LS_CO_ASSIGN(const std::uint64_t size, WalHeaderSize(bytes.span(), std::numeric_limits<std::int32_t>::max(), object));
  if (size > bytes.size()) {
    range = ByteRange{0, size};
    LS_CO_ASSIGN(bytes, co_await wal_.Get(context, object, range));
  }
  if (size > bytes.size()) co_return Corrupt("the WAL object is truncated");
  LS_CO_ASSIGN(const WalHeader header,
               DecodeWalHeader(bytes.span(), size + static_cast<std::uint64_t>(payload_bytes), object));
  Sections logs;
  logs.reserve(header.index.sections.size());
  for (const WalSection& section : header.index.sections) logs.emplace_back(section.log, section.PayloadBytes());
  co_return logs;
}

Task<Result<std::map<LogId, std::int64_t>>> WalSurvey::Run(OpContext context, std::int64_t now_ms, bool disk_is_tight) {
  Scan scan;
  const PageConsumer add = [&scan, now_ms](const std::vector<MetadataRecord>& page) {
    for (const MetadataRecord& record : page) scan.Add(record, now_ms);
    return true;
  };
  LS_CO_TRY(co_await ScanOnPool(runtime_, IterateRecords(meta_, context, InAllShards(MarkedIndexKeys())), add));
  std::map<LogId, std::int64_t> due = scan.Crowded(max_objects_, now_ms);
  for (const auto& [id, log] : scan.logs) {
    if (disk_is_tight && log.objects > 0) due[id] = now_ms;
  }
  std::unordered_map<std::string, Sections> known;
  known.swap(sections_of_);
  std::size_t cached_sections = 0;
  while (!scan.shared.empty()) {
    if (scan.shared.size() % kSurveyedObjectsPerTurn == 0) co_await Yield(runtime_);
    const auto entry = scan.shared.extract(scan.shared.begin());
    const std::string& name = entry.key();
    const Scan::SharedObject& object = entry.mapped();
    if (object.referenced_bytes >= object.payload_bytes || now_ms - object.created_ms < kMinSurveyedAgeMs) continue;
    Sections logs = std::move(known[name]);
    if (logs.empty()) {
      Result<Sections> read = co_await ReadSections(context, name, object.payload_bytes);
      // The compactor reports an object that cannot be read.
      if (!read.ok()) continue;
      logs = *std::move(read);
    }
    scan.NoteDeadBytes(name, object, logs);
    cached_sections += logs.size();
    if (cached_sections <= kMaxCachedSections) sections_of_.emplace(name, std::move(logs));
  }
  for (int round = 0; round < kMaxChargingRounds && scan.ChargeKeepers(max_dead_bytes_); ++round) {
    co_await Yield(runtime_);
  }
  for (const auto& [id, log] : scan.logs) {
    if (log.due) due[id] = std::max(due[id], log.through_ms);
  }
  co_return due;
}

}  // namespace lakestream
