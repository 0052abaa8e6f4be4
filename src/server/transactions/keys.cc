#include "server/transactions/keys.h"

#include <openssl/sha.h>

#include <array>
#include <utility>

#include "base/parse_number.h"
#include "codec/hex.h"
#include "format/transaction_records.h"
#include "server/group_state/group_store.h"

namespace lakestream::server::txn {
namespace {

static_assert(kSlots == groups::kSlots);

std::string SlotName(std::string_view prefix, int slot) { return std::string(prefix) + std::to_string(slot); }

KeyRange DigestRange(Partition partition, const std::string& slot_name) {
  return {std::move(partition), slot_name + "/0", slot_name + "/g"};
}

}  // namespace

std::string DigestOf(std::string_view transactional_id) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  SHA256(AsBytes(transactional_id).data(), transactional_id.size(), hash.data());
  return HexEncode(hash).substr(0, kTransactionDigestLength);
}

int SlotOf(std::string_view digest) { return LeadingHex<std::uint8_t>(digest).value_or(0) % kSlots; }

std::int64_t UserHash(std::string_view user) {
  constexpr std::size_t kDigits = 8;
  return static_cast<std::int64_t>(LeadingHex<std::uint64_t>(DigestOf(user), kDigits).value_or(0));
}

RecordKey TransactionKey(const std::string& digest) {
  const std::string slot = SlotName(kTransactionPrefix, SlotOf(digest));
  return {Partition::OfKey(slot), slot + "/" + digest};
}

KeyRange TransactionsOfSlot(int slot) {
  const std::string name = SlotName(kTransactionPrefix, slot);
  return DigestRange(Partition::OfKey(name), name);
}

RecordKey PendingOffsetsKey(const std::string& group_digest, const std::string& digest) {
  const int slot = SlotOf(group_digest);
  return {groups::SlotPartition(slot), SlotName(kPendingOffsetsPrefix, slot) + "/" + group_digest + "-" + digest};
}

KeyRange PendingOffsetsOfSlot(int slot) {
  return DigestRange(groups::SlotPartition(slot), SlotName(kPendingOffsetsPrefix, slot));
}

Task<Status> DeleteRecord(MetadataStore& metadata, OpContext context, RecordKey at, std::int64_t version) {
  WriteGuard guard;
  guard.delete_version = version;
  return metadata.Delete(std::move(context), std::move(at.partition), std::move(at.key), std::move(guard));
}

}  // namespace lakestream::server::txn
