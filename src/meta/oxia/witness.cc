#include "meta/oxia/witness.h"

#include <utility>

#include "base/parse_number.h"

namespace lakestream::oxia {
namespace {

// A pair proves nothing between its two puts, or if two writers mix theirs. The other pairs still do.
constexpr std::uint64_t kWitnessSlots = 4;
// An idle stream can outlast an election, and the odd replica may have skipped the first pair.
constexpr Duration kWitnessInterval = std::chrono::seconds(5);

std::string MarkKey(std::uint64_t slot) { return std::string(kWitnessKeyPrefix) + std::to_string(slot); }
std::string NoteKey(std::uint64_t slot) { return MarkKey(slot) + "-note"; }

/// Identifies one put. A split or a copy by a client gives records new versions, but also another shard or time.
std::string NotePrefix(std::string_view mark, ShardId shard, std::int64_t created_ms) {
  return std::string(mark) + " " + std::to_string(shard) + " " + std::to_string(created_ms) + " ";
}

}  // namespace

std::string Witness::ReadRequest() const {
  std::string request = EncodeShard(shard_);
  for (std::uint64_t slot = 0; slot < kWitnessSlots; ++slot) {
    AppendGet(request, MarkKey(slot), KeyComparison::kEqual);
    AppendGet(request, NoteKey(slot), KeyComparison::kEqual);
  }
  return request;
}

Status Witness::Check(const std::vector<MaybeRecord>& records, std::string_view server) const {
  for (std::size_t i = 0; i + 1 < records.size(); i += 2) {
    const MaybeRecord& mark = records[i];
    if (!mark || !records[i + 1]) continue;
    const std::string prefix = NotePrefix(mark->value.text(), shard_, mark->created_ms);
    std::string_view note = records[i + 1]->value.text();
    if (!note.starts_with(prefix)) continue;
    note.remove_prefix(prefix.size());
    const std::int64_t noted = LeadingNumber(note, mark->version);
    if (noted == mark->version) continue;
    return PreconditionFailed(
               "Oxia's replicas have diverged, and this server contradicts an earlier leader; do not trim, but stop "
               "the server and rebuild its replica. If the next leader is refused too, rebuild both from the earlier "
               "leader. Follow \"Diverging replicas\" in docs/reference/operations.md")
        .With("server", server)
        .With("earlier_leader", note.substr(note.find(' ') + 1))
        .With("version", mark->version)
        .With("earlier_version", noted);
  }
  return OkStatus();
}

void Witness::Reset() {
  note_.reset();
  marking_ = written_ = false;
}

// The puts are unconditional, because replicas that have diverged also decide conditions differently.
Witness::Put Witness::Append(std::string& request, bool writing) {
  if (const std::optional<std::string> note = std::exchange(note_, std::nullopt)) {
    AppendWrite(request, WriteKind::kPut, EncodePut({kWitnessKeyPrefix, NoteKey(slot_), *note}));
    return Put::kNote;
  }
  if (!writing || marking_ || (written_ && runtime_.Now() < due_)) return Put::kNone;
  marking_ = true;
  slot_ = runtime_.random.Below(kWitnessSlots);
  mark_ = runtime_.random.Uuid();
  AppendWrite(request, WriteKind::kPut, EncodePut({kWitnessKeyPrefix, MarkKey(slot_), mark_}));
  return Put::kMark;
}

void Witness::OnMarkStored(const WriteResult& mark, std::string_view server) {
  marking_ = false;
  written_ = true;
  due_ = runtime_.Now() + kWitnessInterval;
  if (mark.status != OpStatus::kOk) return;
  note_ = NotePrefix(mark_, shard_, mark.created_ms) + std::to_string(mark.version) + " " + std::string(server);
}

}  // namespace lakestream::oxia
