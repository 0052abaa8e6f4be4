#include "server/security/user_store.h"

#include <algorithm>

#include "base/try.h"
#include "codec/base64.h"
#include "codec/hex.h"
#include "codec/utf8.h"
#include "format/json.h"
#include "format/key_bounds.h"
#include "meta/iterators.h"
#include "meta/record_update.h"

namespace lakestream::server {
namespace {

constexpr std::string_view kUserKeyPrefix = "/lakestream/gateway/users/";
constexpr const char* kRevokedKey = "/lakestream/gateway/revoked-credentials";
constexpr std::size_t kMaxRevoked = 1000;
constexpr int kUserFormat = 1;
constexpr std::size_t kMaxUserNameBytes = 1024;

std::string UserKey(std::string_view name) { return std::string(kUserKeyPrefix) + HexEncode(AsBytes(Sha256(name))); }

Result<std::string> TakeBase64(JsonFields& fields, std::string_view name) {
  LS_ASSIGN(const std::string text, fields.TakeString(name));
  return Base64Decode(text);
}

std::string RevokedLine(std::string_view name, ScramMechanism mechanism) {
  return HexEncode(AsBytes(Sha256(name))) + " " + std::string(ScramName(mechanism)) + "\n";
}

/// For a record without `one_password`. The command and the console always set both credentials, with binary salts of
/// one size. Java's salts can have that size too, but are text.
bool LookMadeTogether(const User& user) {
  const auto ours = [&user](const auto& entry) {
    const ScramCredential& credential = entry.second;
    return credential.iterations == user.credentials.begin()->second.iterations &&
           credential.salt.size() == kScramSaltBytes &&
           std::ranges::any_of(credential.salt, [](char byte) { return byte < ' ' || byte > '~'; });
  };
  return std::ranges::count_if(user.credentials, ours) == 2;
}

Result<User> ParseUser(std::string_view value, std::string_view key) {
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(value, key));
  LS_ASSIGN(const std::int64_t version, fields.TakeInt("version", 1));
  if (version != kUserFormat) return Unimplemented("the user was written by a newer release").With("object", key);
  User user;
  LS_ASSIGN(user.name, fields.TakeString("name"));
  LS_ASSIGN(std::vector<JsonValue> items, fields.TakeArray("credentials"));
  for (JsonValue& item : items) {
    JsonFields parts(std::move(item), key, "");
    LS_ASSIGN(const std::string name, parts.TakeString("mechanism"));
    const std::optional<ScramMechanism> mechanism = ParseScramName(name);
    if (!mechanism) return Corrupt("unknown mechanism");
    ScramCredential& credential = user.credentials[*mechanism];
    credential.mechanism = *mechanism;
    LS_ASSIGN(const std::int64_t iterations, parts.TakeInt("iterations", kMinScramIterations, kMaxScramIterations));
    credential.iterations = static_cast<int>(iterations);
    LS_ASSIGN(credential.salt, TakeBase64(parts, "salt"));
    LS_ASSIGN(credential.stored_key, TakeBase64(parts, "stored_key"));
    LS_ASSIGN(credential.server_key, TakeBase64(parts, "server_key"));
  }
  LS_ASSIGN(user.one_password, fields.TakeOptionalBool("one_password", LookMadeTogether(user)));
  return user;
}

bool HasControlCharacter(std::string_view text) {
  for (std::size_t length = 0; !text.empty(); text.remove_prefix(length)) {
    length = Utf8Length(text);
    if (length == 0 || IsControl(text.substr(0, length))) return true;
  }
  return false;
}

Result<User> DecodeOrAbsent(std::string_view value, const std::string& name) {
  if (value.empty()) return User{name, {}};
  return DecodeUser(value, UserKey(name));
}

}  // namespace

Status CheckUserName(std::string_view name) {
  if (name.empty() || name.size() > kMaxUserNameBytes || HasControlCharacter(name)) {
    return InvalidArgument("a user name must be 1 to 1,024 bytes of UTF-8 without control characters");
  }
  return OkStatus();
}

std::string EncodeUser(const User& user) {
  JsonValue credentials = JsonValue::Array();
  for (const auto& [mechanism, credential] : user.credentials) {
    JsonValue item = JsonValue::Object();
    item.Add("mechanism", JsonValue::String(ScramName(mechanism)))
        .Add("iterations", JsonValue::Int(credential.iterations))
        .Add("salt", JsonValue::String(Base64Encode(AsBytes(credential.salt))))
        .Add("stored_key", JsonValue::String(Base64Encode(AsBytes(credential.stored_key))))
        .Add("server_key", JsonValue::String(Base64Encode(AsBytes(credential.server_key))));
    credentials.Append(std::move(item));
  }
  JsonValue json = JsonValue::Object();
  json.Add("version", JsonValue::Int(kUserFormat))
      .Add("name", JsonValue::String(user.name))
      .Add("credentials", std::move(credentials));
  if (user.one_password || user.credentials.size() > 1) json.Add("one_password", JsonValue::Bool(user.one_password));
  return DumpJson(json);
}

Result<User> DecodeUser(std::string_view value, std::string_view key) {
  Result<User> user = ParseUser(value, key);
  if (user.ok() || user.status().code() == StatusCode::kUnimplemented) return user;
  return Corrupt("invalid user record").With("object", key);
}

Task<Result<User>> UserStore::Get(OpContext op, std::string name) const {
  const std::string key = UserKey(name);
  LS_CO_ASSIGN(const ReadAnswer record, co_await metadata_.Get(op, Partition::OfKey(key), key));
  LS_CO_ASSIGN(User user, DecodeOrAbsent(record ? record->value.text() : std::string_view(), name));
  if (record) user.created_ms = record->created_ms;
  co_return user;
}

Task<Result<std::vector<User>>> UserStore::List(OpContext op) const {
  KeyRange range;
  range.from = kUserKeyPrefix;
  range.to = std::string(kUserKeyPrefix).append(kAfterNames);
  std::vector<User> users;
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(metadata_, op, range)) {
    LS_CO_ASSIGN(User user, DecodeUser(record.value.text(), record.key));
    users.push_back(std::move(user));
  }
  std::ranges::sort(users, std::less<>(), &User::name);
  co_return users;
}

Task<Status> UserStore::Update(OpContext op, const std::string& name, std::function<Status(User&)> edit) const {
  RecordEdit rewrite = [name, edit = std::move(edit)](std::string_view current) -> Result<std::string> {
    Result<User> decoded = DecodeOrAbsent(current, name);
    if (decoded.status().code() == StatusCode::kCorrupt) decoded = User{name, {}, 0, true};
    LS_ASSIGN(User user, std::move(decoded));
    LS_TRY(edit(user));
    // Users that already have such a name can still be changed and deleted.
    if (current.empty() && Printable(name) != name) {
      return InvalidArgument(
          "a user name must not contain line separators or characters that change the text direction");
    }
    return user.credentials.empty() ? std::string() : EncodeUser(user);
  };
  return UpdateRecord(runtime_, metadata_, std::move(op), UserKey(name), std::move(rewrite));
}

Task<Status> UserStore::NoteRevoked(OpContext op, const std::string& name, ScramMechanism mechanism) const {
  RecordEdit add = [line = RevokedLine(name, mechanism)](std::string_view lines) -> Result<std::string> {
    if (lines.find(line) != std::string_view::npos) return std::string(lines);
    return line + std::string(lines.substr(0, (kMaxRevoked - 1) * line.size()));
  };
  return UpdateRecord(runtime_, metadata_, std::move(op), kRevokedKey, std::move(add));
}

Task<Status> UserStore::TakeRevoked(OpContext op, const std::string& name, ScramMechanism mechanism) const {
  RecordEdit take = [line = RevokedLine(name, mechanism)](std::string_view lines) -> Result<std::string> {
    const std::size_t at = lines.find(line);
    if (at == std::string_view::npos) return NotFound("the credential does not exist");
    return std::string(lines).erase(at, line.size());
  };
  return UpdateRecord(runtime_, metadata_, std::move(op), kRevokedKey, std::move(take));
}

}  // namespace lakestream::server
