#include "log/reader/pack_reader.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "log/reader/missing_object.h"
#include "log/staging/staged_keys.h"

namespace lakestream {
namespace {

bool HasMemberBytes(const PackReader::Wanted* one) { return one->bytes.ok() && !one->bytes->empty(); }

Result<Buffer> MemberInFrame(const Buffer& frame, const PackMember& member, std::string_view location) {
  LS_ASSIGN(Buffer bytes, UnframePackMember(frame, location));
  if (bytes.size() == member.length) return bytes;
  return Corrupt("a member of a pack has another length than its location says").With("object", location);
}

}  // namespace

Task<Result<PackReader::Staged>> PackReader::LookUp(OpContext context, std::vector<PackMember> members) {
  std::vector<ReadRequest> requests;
  for (const PackMember& member : members)
    requests.push_back({StagedPartition(), StagedKey(member), KeyComparison::kEqual});
  LS_CO_ASSIGN(const std::vector<ReadAnswer> records, co_await meta_.Read(std::move(context), std::move(requests)));
  auto found = std::make_shared<std::vector<Result<Buffer>>>(members.size(), Buffer());
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (!records[i]) continue;
    const std::string location = members[i].Location();
    Result<Buffer>& bytes = (*found)[i] = MemberInFrame(records[i]->value, members[i], location);
    if (bytes.ok()) objects_.payloads().Insert(location, 0, *bytes, ExtentCache::Use::kRepeated);
  }
  co_return Staged(std::move(found));
}

Task<void> PackReader::ReadStaged(OpContext context, Members members) {
  std::erase_if(members, [](const Wanted* one) { return one->looked_up || HasMemberBytes(one); });
  if (members.empty()) co_return;
  // The tails of one log wake together, and share this lookup.
  std::string key;
  std::vector<PackMember> places;
  for (const Wanted* one : members) {
    key += *one->location;
    places.push_back(*one->member);
  }
  const auto look_up = [this, &places](OpContext own) { return LookUp(std::move(own), places); };
  Task<Result<Staged>> shared = lookups_.Run(std::move(context), std::move(key), look_up);
  const Result<Staged> found = co_await shared;
  for (std::size_t i = 0; i < members.size(); ++i) {
    members[i]->looked_up = true;
    const Result<Buffer> staged = found.ok() ? (**found)[i] : Result<Buffer>(found.status());
    if (!staged.ok() || !staged->empty()) members[i]->bytes = staged;
  }
}

Task<void> PackReader::ReadPacked(OpContext context, std::span<Wanted* const> members, PartPurpose purpose) {
  std::vector<model::PayloadRange> frames;
  for (const Wanted* one : members) {
    // Frames overlap only if a location is damaged.
    const std::uint64_t begin = std::max(one->member->frame_offset(), frames.empty() ? 0 : frames.back().end);
    if (begin < one->member->end()) frames.push_back({begin, one->member->end()});
  }
  const std::uint64_t max_pinned = 2 * model::BytesOfRanges(frames);
  const std::string& pack = members.front()->member->pack;
  const Result<WalObjectCache::Extents> extents =
      co_await objects_.Payloads(context, pack, std::nullopt, std::move(frames), purpose);
  if (purpose == PartPurpose::kReadAhead) co_return;
  if (extents.status().code() == StatusCode::kCorrupt && members.size() > 1) {
    // A disk refuses a whole range for one damaged block.
    co_await ReadPacked(context, members.first(members.size() / 2), purpose);
    co_await ReadPacked(context, members.subspan(members.size() / 2), purpose);
    co_return;
  }
  for (Wanted* one : members) {
    const PackMember& member = *one->member;
    Result<Buffer> bytes =
        extents.ok() ? MemberInFrame(BytesOfExtents(*extents, {member.frame_offset(), member.end()}, max_pinned),
                                     member, *one->location)
                     : Result<Buffer>(extents.status());
    // An error of the staged record explains a missing pack.
    if (bytes.ok() || one->bytes.ok()) one->bytes = std::move(bytes);
  }
}

Task<void> PackReader::Read(OpContext context, std::span<Wanted> members, PartPurpose purpose) {
  Members left;
  for (Wanted& one : members) {
    one.bytes = objects_.payloads().FindWhole(*one.location);
    if (!HasMemberBytes(&one)) left.push_back(&one);
  }
  if (left.empty()) co_return;
  const std::string& pack = left.front()->member->pack;
  // Staged records are deleted only once their pack exists, so one that is absent speaks for all.
  if (!objects_.payloads().Knows(pack)) {
    const bool lagging = purpose == PartPurpose::kBacklog || purpose == PartPurpose::kReadAhead;
    if (lagging) co_await ReadStaged(context, Members(1, left.front()));
    if (!lagging || HasMemberBytes(left.front())) co_await ReadStaged(context, left);
    std::erase_if(left, HasMemberBytes);
    if (left.empty()) co_return;
  }
  co_await ReadPacked(context, left, purpose);
  std::erase_if(left, [](const Wanted* one) { return one->bytes.ok() || FetchGaveUp(one->bytes.status()); });
  if (left.empty()) co_return;
  objects_.payloads().Forget(pack);
  // A member that its pack lacks keeps its staged record.
  co_await ReadStaged(std::move(context), std::move(left));
}

}  // namespace lakestream
