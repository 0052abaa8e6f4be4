#include "server/groups/group_store.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <tuple>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "runtime/when_all.h"
#include "server/groups/group_records.h"

namespace lakestream::server::groups {
namespace {

constexpr int kScanPageRecords = 64;

std::string MembershipPrefix(int slot) { return "/lakestream/gateway/groups/" + std::to_string(slot) + "/"; }

// A page's key is this, a hyphen and its number.
std::string PageStem(const GroupKey& key) {
  return "/lakestream/gateway/offsets/" + std::to_string(key.slot) + "/" + key.digest;
}

std::string RecordKey(const GroupKey& key, std::int32_t record) {
  if (record == kMembershipRecord) return MembershipPrefix(key.slot) + key.digest;
  return PageStem(key) + "-" + std::to_string(record);
}

StoredGroup Assemble(const GroupKey& key, const ReadAnswer& membership, const std::vector<MetadataRecord>& records) {
  StoredGroup stored;
  if (membership) {
    stored.versions[kMembershipRecord] = membership->version;
    Result<GroupRecord> decoded = DecodeGroupRecord(membership->value);
    if (decoded.ok()) stored.group = std::move(decoded->group);
    stored.damage = decoded.status().With("key", membership->key);
  }
  // Only a write that landed late can put a partition on two pages. The later owner's, then the later commit wins.
  std::map<std::tuple<std::int64_t, std::int64_t, std::int32_t>, OffsetPage> pages;
  for (const MetadataRecord& record : records) {
    std::int32_t number = -1;
    std::from_chars(record.key.data() + record.key.rfind('-') + 1, record.key.data() + record.key.size(), number);
    if (number < 0 || record.key != RecordKey(key, number)) continue;
    stored.versions[number] = record.version;
    Result<PageRecord> decoded = DecodePageRecord(record.value);
    if (!decoded.ok()) stored.damage = decoded.status().With("key", record.key);
    PageRecord page = decoded.ok() ? *std::move(decoded) : PageRecord();
    std::int64_t latest_ms = 0;
    for (const auto& [partition, offset] : page.offsets) latest_ms = std::max(latest_ms, offset.commit_ms);
    pages[{page.owner_epoch, latest_ms, number}] = std::move(page.offsets);
  }
  if (!stored.damage.ok()) stored.group = Group(ClassicGroup(), 0);
  for (auto& [order, page] : pages) {
    stored.group.offsets().Restore(std::get<2>(order), stored.damage.ok() ? std::move(page) : OffsetPage());
  }
  // Likewise, pages can outlive their group.
  if (!stored.group.exists()) stored.group.offsets().Clear();
  return stored;
}

}  // namespace

GroupKey GroupKey::Of(std::string_view group_id) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  SHA256(AsBytes(group_id).data(), group_id.size(), hash.data());
  GroupKey key;
  key.slot = hash[0] % kSlots;
  constexpr std::string_view kDigits = "0123456789abcdef";
  for (const unsigned byte : hash) {
    key.digest += kDigits[byte >> 4U];
    key.digest += kDigits[byte & 15U];
  }
  return key;
}

Partition SlotPartition(int slot) { return Partition::OfKey(ClaimKey(slot)); }

std::string ClaimKey(int slot) { return "/lakestream/gateway/coordinators/" + std::to_string(slot); }

Task<Result<StoredGroup>> GroupStore::Load(OpContext context, GroupKey key) const {
  const Partition partition = SlotPartition(key.slot);
  LS_CO_ASSIGN(const ReadAnswer membership,
               co_await metadata_.Get(context, partition, RecordKey(key, kMembershipRecord)));
  const KeyRange range{partition, PageStem(key) + "-", PageStem(key) + "."};
  std::vector<MetadataRecord> records;
  for (std::optional<std::string> cursor = ""; cursor;) {
    LS_CO_ASSIGN(ScanPage page, co_await metadata_.Scan(context, range, *cursor, kScanPageRecords));
    std::ranges::move(page.records, std::back_inserter(records));
    cursor = std::move(page.next);
  }
  co_return Assemble(key, membership, records);
}

Task<Status> GroupStore::Scan(OpContext context, Duration timeout, int slot, Visitor visit) const {
  const KeyRange range{SlotPartition(slot), MembershipPrefix(slot) + "0", MembershipPrefix(slot) + "g"};
  for (std::optional<std::string> cursor = ""; cursor;) {
    const OpContext call = context.WithDeadline(runtime_.Now() + timeout);
    LS_CO_ASSIGN(ScanPage page, co_await metadata_.Scan(call, range, *cursor, kScanPageRecords));
    for (const MetadataRecord& record : page.records) {
      const Result<GroupRecord> decoded = DecodeGroupRecord(record.value);
      if (decoded.ok()) {
        visit(decoded->id, decoded->group);
      } else {
        LogMessage(LogLevel::kWarning, "skipping a consumer group", decoded.status().With("key", record.key));
      }
    }
    cursor = std::move(page.next);
    if (cursor) co_await Yield(runtime_);
  }
  co_return OkStatus();
}

Task<Status> GroupStore::Write(OpContext context, GroupKey key, RecordWrites writes, RecordVersions& versions,
                               std::shared_ptr<MetadataSession> session) const {
  // Clients do not retry a state that is too large, so nothing of it may be stored.
  RecordValues values;
  for (const auto& [record, body] : writes) {
    std::optional<Buffer>& value = values[record];
    if (!body) continue;
    LS_CO_ASSIGN(value, SealRecord(*body));
  }
  writes.clear();
  WriteGuard guard(session);
  guard.admit = [session] { return session->ProvablyAlive() ? OkStatus() : Fenced("the coordinator's session ended"); };
  // The membership record makes the group exist, so it is created before the pages and deleted after them.
  RecordValues first;
  RecordValues last;
  if (const auto it = values.find(kMembershipRecord); it != values.end()) {
    if (!it->second) {
      last.insert(values.extract(it));
    } else if (!versions.contains(kMembershipRecord)) {
      first.insert(values.extract(it));
    }
  }
  LS_CO_TRY(co_await WriteAll(context, key, std::move(first), versions, guard));
  LS_CO_TRY(co_await WriteAll(context, key, std::move(values), versions, guard));
  LS_CO_TRY(co_await WriteAll(context, key, std::move(last), versions, guard));
  // If the session is still alive, no successor has loaded the group yet, so every successor will see these writes.
  co_return guard.admit();
}

Task<Status> GroupStore::WriteAll(OpContext context, const GroupKey& key, RecordValues writes, RecordVersions& versions,
                                  const WriteGuard& guard) const {
  using Written = Result<std::optional<std::int64_t>>;
  std::vector<Task<Written>> tasks;
  for (auto& [record, value] : writes) {
    std::optional<std::int64_t> version;
    if (const auto it = versions.find(record); it != versions.end()) version = it->second;
    tasks.push_back(WriteOne(context, key, record, std::move(value), version, guard));
  }
  const std::vector<Written> results = co_await WhenAll(runtime_, std::move(tasks));
  auto result = results.begin();
  for (const auto& [record, value] : writes) {
    LS_CO_ASSIGN(const std::optional<std::int64_t> version, Written(*result++));
    if (version) {
      versions[record] = *version;
    } else {
      versions.erase(record);
    }
  }
  co_return OkStatus();
}

Task<Result<std::optional<std::int64_t>>> GroupStore::WriteOne(OpContext context, const GroupKey& key,
                                                               std::int32_t record, std::optional<Buffer> value,
                                                               std::optional<std::int64_t> version,
                                                               WriteGuard guard) const {
  const Partition partition = SlotPartition(key.slot);
  const std::string name = RecordKey(key, record);
  if (!value) {
    guard.delete_version = version;
    if (version) LS_CO_TRY(co_await metadata_.Delete(context, partition, name, guard));
    co_return std::optional<std::int64_t>();
  }
  Task<Result<WriteAnswer>> write =
      version ? metadata_.CompareAndSet(context, partition, name, *std::move(value), *version, guard)
              : metadata_.CreateIfAbsent(context, partition, name, *std::move(value), guard);
  LS_CO_ASSIGN(const WriteAnswer written, co_await write);
  co_return std::optional(written.version);
}

}  // namespace lakestream::server::groups
