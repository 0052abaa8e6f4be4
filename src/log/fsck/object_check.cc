#include "log/fsck/object_check.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "codec/crc32c.h"
#include "format/legacy_format.h"
#include "format/pack.h"
#include "log/writer/wal_name.h"
#include "model/read_plan.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

constexpr std::size_t kObjectsAtOnce = 32;
constexpr std::uint64_t kPackBytesAtOnce = std::uint64_t{32} << 20;
constexpr std::uint64_t kFirstFetchBytes = std::uint64_t{64} << 10;
constexpr std::uint64_t kPieceBytes = std::uint64_t{1} << 20;

/// What was seen in one object.
struct Looked {
  bool gone = false;
  Status unreadable;  ///< why the header cannot be read
  Status damaged;     ///< why the bytes are not right; only with `deep`, or of a pack
  bool unchecked = false;
  std::uint64_t bytes_read = 0;
  std::vector<SectionTable::Section> sections;
  std::optional<LogId> greatest_log;
};

Task<Status> ReadBytes(FsckJob& job, ObjectInfo info, Looked* looked) {
  const Result<ObjectInfo> head = co_await job.wal.Head(job.context, info.key);
  if (head.status().code() == StatusCode::kNotFound) co_return OkStatus();
  LS_CO_TRY(head.status());
  looked->unchecked = !head->crc32c;
  const bool verify = head->crc32c && job.wal.capabilities().unverified_ranges;
  std::uint32_t crc = 0;
  for (std::uint64_t at = 0; at < info.size; at += kPieceBytes) {
    const ByteRange piece = {at, kPieceBytes};
    const Result<Buffer> got = co_await job.wal.Get(job.context, info.key, piece);
    if (got.status().code() == StatusCode::kNotFound) co_return OkStatus();
    if (got.status().code() == StatusCode::kCorrupt) {
      looked->damaged = got.status();
      co_return OkStatus();
    }
    LS_CO_TRY(got.status());
    looked->bytes_read += got->size();
    if (verify) crc = Crc32c(got->span(), crc);
  }
  if (verify && crc != *head->crc32c) looked->damaged = Corrupt("the object does not match its checksum");
  co_return OkStatus();
}

Task<Result<Looked>> LookAt(FsckJob& job, ObjectInfo info) {
  Looked looked;
  const Result<WalContents> contents =
      co_await FetchWalContents(job.wal, job.context, info.key, info.size, job.options.format_version);
  const StatusCode code = contents.status().code();
  if (code == StatusCode::kNotFound) {
    looked.gone = true;
    co_return looked;
  }
  if (code == StatusCode::kCorrupt) {
    looked.unreadable = contents.status();
    co_return looked;
  }
  LS_CO_TRY(contents.status());
  looked.damaged = contents->damage;
  for (const auto& [location, header] : contents->objects) {
    for (const WalSection& section : header.index.sections) {
      looked.sections.push_back(SectionTable::Of(location, section, header.payload_size));
      looked.greatest_log = std::max(looked.greatest_log.value_or(section.log), section.log);
    }
    for (const LegacyWalEntry& entry : header.legacy) {
      looked.sections.push_back(SectionTable::Of(location, entry));
      looked.greatest_log = std::max(looked.greatest_log.value_or(entry.log), entry.log);
    }
  }
  if (job.options.deep && IsPackName(info.key)) {
    looked.bytes_read = info.size;
  } else if (job.options.deep) {
    Task<Status> read = ReadBytes(job, info, &looked);
    LS_CO_TRY(co_await read);
  }
  co_return looked;
}

/// One bad response must not be reported as damage.
Task<Result<Looked>> LookAgainIfDamaged(FsckJob& job, ObjectInfo info) {
  Result<Looked> looked = co_await LookAt(job, info);
  if (!looked.ok() || (looked->unreadable.ok() && looked->damaged.ok())) co_return looked;
  // The size came from a listing, which may have been the bad response.
  const Result<ObjectInfo> head = co_await job.wal.Head(job.context, info.key);
  if (head.ok()) info.size = head->size;
  co_return co_await LookAt(job, std::move(info));
}

void Take(FsckJob& job, const ObjectInfo& info, const Looked& looked) {
  if (looked.gone) return;
  ++job.totals.objects;
  job.totals.sections += looked.sections.size();
  job.totals.bytes_read += looked.bytes_read;
  for (const SectionTable::Section& section : looked.sections) job.table.Add(section);
  if (looked.greatest_log) job.SeeLogId(*looked.greatest_log, info.key);
  if (!looked.unreadable.ok()) {
    // What has no name of ours was not written by us; should a record name it all the same, that record tells.
    const bool ours = IsWalObjectName(info.key) || IsPackName(info.key);
    Finding finding(ours ? FindingKind::kUnreadableObject : FindingKind::kForeignObject);
    finding.With("object", info.key).With("bytes", static_cast<std::int64_t>(info.size));
    job.Report(ours ? finding.With("why", looked.unreadable.message()) : finding);
  }
  if (!looked.damaged.ok()) {
    job.Report(Finding(FindingKind::kDamagedObject).With("object", info.key).With("why", looked.damaged.message()));
  }
  if (looked.unchecked) job.Report(Finding(FindingKind::kUncheckedObject).With("object", info.key));
}

Task<Status> LookAtAll(FsckJob& job, std::vector<ObjectInfo> objects) {
  for (std::size_t from = 0, to = 0; from < objects.size(); from = to) {
    std::vector<Task<Result<Looked>>> tasks;
    std::uint64_t pack_bytes = 0;
    while (to < std::min(objects.size(), from + kObjectsAtOnce) && pack_bytes < kPackBytesAtOnce) {
      const std::size_t i = to++;
      if (IsPackName(objects[i].key)) pack_bytes += objects[i].size;
      tasks.push_back(LookAgainIfDamaged(job, objects[i]));
    }
    const std::vector<Result<Looked>> looked = co_await WhenAll(job.runtime, std::move(tasks));
    for (std::size_t i = 0; i < looked.size(); ++i) {
      LS_CO_TRY(looked[i].status());
      Take(job, objects[from + i], *looked[i]);
    }
    job.ShowProgress();
  }
  co_return OkStatus();
}

/// ok, or what is wrong between the record and the object.
Task<Status> CompareWithObject(FsckJob& job, const NamedSection& named) {
  const std::string& location = named.index.location;
  if (!CheckObjectKey(location).ok()) co_return NotFound("invalid object key");
  const Result<ObjectInfo> head = co_await job.wal.Head(job.context, location);
  LS_CO_TRY(head.status());
  Task<Result<WalHeader>> fetch = FetchWalHeader(job.wal, job.context, location, head->size, job.options.format_version);
  LS_CO_ASSIGN(const WalHeader header, co_await fetch);
  if (IsLegacyVersion(named.index.version)) {
    WalSection entry;
    co_return model::SectionOfRecord(named.index, header, named.key.log, &entry).status();
  }
  const WalSection* const section = header.index.Find(named.key.log);
  if (section == nullptr) co_return Corrupt("the object has no entries for the log");
  co_return model::CheckSection(named.index, *section, header.payload_size);
}

}  // namespace

Task<Result<WalHeader>> FetchWalHeader(ObjectStore& store, OpContext context, std::string key, std::uint64_t size,
                                       int format_version) {
  const ByteRange first_range = {0, kFirstFetchBytes};
  LS_CO_ASSIGN(Buffer prefix, co_await store.Get(context, key, first_range));
  LS_CO_ASSIGN(const std::uint64_t header_size, WalHeaderSize(prefix.span(), size, key, format_version));
  if (header_size > prefix.size()) {
    const ByteRange whole = {0, header_size};
    Result<Buffer> longer = co_await store.Get(context, key, whole);
    LS_CO_TRY(longer.status());
    prefix = *std::move(longer);
  }
  co_return DecodeWalHeader(prefix.span(), size, key, format_version);
}

Task<Result<WalContents>> FetchWalContents(ObjectStore& store, OpContext context, std::string key, std::uint64_t size,
                                           int format_version) {
  WalContents contents;
  if (!IsPackName(key)) {
    LS_CO_ASSIGN(WalHeader header, co_await FetchWalHeader(store, std::move(context), key, size, format_version));
    contents.objects.push_back(WalContents::Object{std::move(key), std::move(header)});
    co_return contents;
  }
  const ByteRange all;
  LS_CO_ASSIGN(const Buffer bytes, co_await store.Get(std::move(context), key, all));
  PackContents pack = DecodePack(key, bytes);
  contents.damage = pack.damage;
  for (PackContents::Member& member : pack.members) {
    LS_CO_ASSIGN(WalHeader header, DecodeWalHeader(member.bytes.span(), member.bytes.size(), member.location));
    contents.objects.push_back(WalContents::Object{std::move(member.location), std::move(header)});
  }
  co_return contents;
}

Task<Status> ReadObjects(FsckJob& job) {
  std::optional<std::string> after = "";
  while (after) {
    Task<Result<std::vector<ObjectInfo>>> next = job.NextObjects(job.wal, &after);
    LS_CO_ASSIGN(std::vector<ObjectInfo> objects, co_await next);
    Task<Status> look = LookAtAll(job, std::move(objects));
    LS_CO_TRY(co_await look);
  }
  job.table.Seal();
  co_return OkStatus();
}

Task<Status> ReportUnnamedObjects(FsckJob& job) {
  if (job.table.AllNamed()) co_return OkStatus();
  const DeploymentTimes& times = job.options.times;
  std::optional<std::string> after = "";
  while (after) {
    Task<Result<std::vector<ObjectInfo>>> next = job.NextObjects(job.wal, &after);
    LS_CO_ASSIGN(const std::vector<ObjectInfo> objects, co_await next);
    const WallTime now = job.runtime.clock.Wall();
    for (const ObjectInfo& info : objects) {
      const std::uint64_t hash = SectionTable::ObjectHash(info.key);
      if (!job.table.Holds(hash) || job.table.AnyNamed(hash)) continue;
      const Duration age = now - info.modified;
      // An index record may still come for it.
      if (age < times.publish_deadline + times.index_deadline) continue;
      const bool young = age < times.grace;
      job.Report(Finding(young ? FindingKind::kYoungObjectInNoIndex : FindingKind::kObjectInNoIndex)
                     .With("object", info.key)
                     .With("bytes", static_cast<std::int64_t>(info.size))
                     .With("age_s", age / std::chrono::seconds(1)));
    }
  }
  co_return OkStatus();
}

Task<Status> CheckNamedSection(FsckJob& job, NamedSection named) {
  Task<Status> compare = CompareWithObject(job, named);
  Status compared = co_await compare;
  if (compared.ok()) co_return OkStatus();
  const bool missing = compared.code() == StatusCode::kNotFound;
  if (!missing && compared.code() != StatusCode::kCorrupt) co_return compared;
  Finding finding(missing ? FindingKind::kMissingObject : FindingKind::kSectionMismatch);
  finding.With("record", named.record_key)
      .With("object", named.index.location)
      .With("log", named.key.log.value())
      .With("from", named.key.end.value() - named.index.message_count)
      .With("to", named.key.end.value());
  if (!missing) finding.With("why", compared.message());
  Task<Status> report =
      job.ReportOfEntries(std::move(finding), named.key.log, named.record_key, named.record_version, named.key.end);
  co_return co_await report;
}

}  // namespace lakestream
