#include "format/backup_pins.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/plain_name.h"
#include "base/try.h"

namespace lakestream {
namespace {

constexpr char kPinBucketVersion = 1;
constexpr std::size_t kPinHashBytes = 8;
constexpr std::size_t kMaxPinNameBytes = 100;
constexpr std::size_t kPinBucketDigits = 10;

std::string PinKeyPrefix(std::string_view pin) { return std::string(kPinPartition).append(pin).append("."); }

}  // namespace

JsonValue EncodeBackupPin(const BackupPin& pin) {
  JsonValue json = JsonValue::Object();
  json.Add("name", JsonValue::String(pin.name))
      .Add("folder", JsonValue::String(pin.folder))
      .Add("made_ms", JsonValue::Int(pin.made_ms))
      .Add("until_ms", JsonValue::Int(pin.until_ms));
  if (pin.until_boot) {
    json.Add("boot_id", JsonValue::String(pin.until_boot->boot_id))
        .Add("until_boot_ms", JsonValue::Int(pin.until_boot->ms));
  }
  json.Add("buckets", JsonValue::Int(pin.buckets)).Add("objects", JsonValue::Int(pin.objects));
  if (pin.bytes) json.Add("bytes", JsonValue::Int(*pin.bytes));
  for (const JsonMember& member : pin.unknown) json.Add(member.name, member.value);
  return json;
}

Result<BackupPin> DecodeBackupPin(JsonFields fields) {
  constexpr std::int64_t kMaxPinMillis = std::int64_t{1} << 53;
  BackupPin pin;
  LS_ASSIGN(pin.name, fields.TakeString("name"));
  if (!IsPlainName(pin.name, kMaxPinNameBytes)) return fields.Fail("pin name is malformed", "name");
  LS_ASSIGN(pin.folder, fields.TakeString("folder"));
  LS_ASSIGN(pin.made_ms, fields.TakeInt("made_ms", 0, kMaxPinMillis));
  LS_ASSIGN(pin.until_ms, fields.TakeInt("until_ms", 0, kMaxPinMillis));
  LS_ASSIGN(std::optional<std::string> boot_id, fields.TakeOptionalString("boot_id"));
  if (boot_id) {
    LS_ASSIGN(const std::int64_t boot_ms, fields.TakeInt("until_boot_ms", 0));
    pin.until_boot = BootStamp{*std::move(boot_id), boot_ms};
  }
  LS_ASSIGN(const std::int64_t buckets, fields.TakeInt("buckets", 0, std::numeric_limits<std::int32_t>::max()));
  pin.buckets = static_cast<std::int32_t>(buckets);
  LS_ASSIGN(pin.objects, fields.TakeInt("objects", 0));
  LS_ASSIGN(pin.bytes, fields.TakeOptionalInt("bytes", 0));
  pin.unknown = fields.TakeRest();
  return pin;
}

std::uint64_t PinHashOf(std::string_view object) {
  if (object.starts_with("compacted/")) {
    object.remove_prefix(object.rfind('/') + 1);
    object = object.substr(0, object.rfind('.'));
  }
  std::uint64_t hash = 0xcbf29ce484222325;  // FNV-1a
  for (const char c : object) hash = (hash ^ static_cast<std::uint8_t>(c)) * 0x100000001b3;
  return hash;
}

std::int32_t PinBucketOf(std::uint64_t hash, std::int32_t buckets) {
  return static_cast<std::int32_t>(((hash >> 32) * static_cast<std::uint64_t>(buckets)) >> 32);
}

std::string PinBucketKey(std::string_view pin, std::int32_t bucket) {
  const std::string number = std::to_string(bucket);
  return PinKeyPrefix(pin).append(kPinBucketDigits - number.size(), '0').append(number);
}

KeyBounds PinBucketKeys(std::string_view pin) { return KeyBounds{PinKeyPrefix(pin) + "0", PinKeyPrefix(pin) + ":"}; }

std::string PinLivenessKey(std::string_view pin) { return PinKeyPrefix(pin) + "running"; }

std::string_view PinOfKey(std::string_view key) {
  key.remove_prefix(kPinPartition.size());
  return key.substr(0, key.find('.'));
}

std::string EncodePinBucket(const std::vector<std::uint64_t>& hashes) {
  std::string value(1, kPinBucketVersion);
  for (const std::uint64_t hash : hashes) {
    for (int shift = 56; shift >= 0; shift -= 8) value.push_back(static_cast<char>(hash >> shift));
  }
  return value;
}

Result<std::vector<std::uint64_t>> DecodePinBucket(std::string_view value, std::string_view key) {
  if (value.size() % kPinHashBytes != 1 || value[0] != kPinBucketVersion) {
    return Corrupt("pin bucket has an unknown version or size").With("object", key);
  }
  std::vector<std::uint64_t> hashes(value.size() / kPinHashBytes);
  for (std::size_t i = 1; i < value.size(); ++i) {
    std::uint64_t& hash = hashes[(i - 1) / kPinHashBytes];
    hash = hash << 8 | static_cast<std::uint8_t>(value[i]);
  }
  if (!std::ranges::is_sorted(hashes)) return Corrupt("pin bucket is not in ascending order").With("object", key);
  return hashes;
}

}  // namespace lakestream
