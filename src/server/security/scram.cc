#include "server/security/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <unistd.h>

#include <algorithm>

#include "base/invariant.h"
#include "base/parse_number.h"
#include "codec/base64.h"

namespace lakestream::server {
namespace {

const EVP_MD* DigestOf(ScramMechanism mechanism) {
  return mechanism == ScramMechanism::kSha256 ? EVP_sha256() : EVP_sha512();
}

std::string DigestBuffer(ScramMechanism mechanism) {
  std::string buffer(static_cast<std::size_t>(EVP_MD_size(DigestOf(mechanism))), '\0');
  return buffer;
}

unsigned char* Writable(std::string& bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }

std::string ScramHash(ScramMechanism mechanism, std::string_view data) {
  std::string out = DigestBuffer(mechanism);
  LS_INVARIANT(EVP_Digest(data.data(), data.size(), Writable(out), nullptr, DigestOf(mechanism), nullptr) == 1,
               "OpenSSL cannot compute a digest");
  return out;
}

std::string ScramHmac(ScramMechanism mechanism, std::string_view key, std::string_view data) {
  std::string out = DigestBuffer(mechanism);
  LS_INVARIANT(HMAC(DigestOf(mechanism), key.empty() ? "" : key.data(), static_cast<int>(key.size()),
                    AsBytes(data).data(), data.size(), Writable(out), nullptr) != nullptr,
               "OpenSSL cannot compute an HMAC");
  return out;
}

std::string SaltedPassword(ScramMechanism mechanism, int iterations, std::string_view salt, std::string_view password) {
  std::string salted = DigestBuffer(mechanism);
  LS_INVARIANT(PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), AsBytes(salt).data(),
                                 static_cast<int>(salt.size()), iterations, DigestOf(mechanism),
                                 static_cast<int>(salted.size()), Writable(salted)) == 1,
               "OpenSSL cannot compute PBKDF2");
  return salted;
}

bool ConstantTimeEqual(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

// Removes "NAME=VALUE" and the comma after it from the front of `rest`, if it starts with `prefix` ("NAME=").
std::optional<std::string_view> TakeAttribute(std::string_view& rest, std::string_view prefix) {
  if (!rest.starts_with(prefix)) return std::nullopt;
  const std::size_t end = std::min(rest.find(','), rest.size());
  const std::string_view value = rest.substr(prefix.size(), end - prefix.size());
  rest.remove_prefix(std::min(end + 1, rest.size()));
  return value;
}

std::optional<std::string> UnescapeSaslName(std::string_view escaped) {
  std::string name;
  while (!escaped.empty()) {
    if (escaped.front() != '=') {
      name += escaped.front();
      escaped.remove_prefix(1);
    } else if (escaped.starts_with("=2C") || escaped.starts_with("=3D")) {
      name += escaped[1] == '2' ? ',' : '=';
      escaped.remove_prefix(3);
    } else {
      return std::nullopt;
    }
  }
  return name;
}

Status MalformedScram() { return InvalidArgument("malformed SCRAM message"); }

}  // namespace

std::string_view ScramName(ScramMechanism mechanism) {
  return mechanism == ScramMechanism::kSha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

std::optional<ScramMechanism> ParseScramName(std::string_view name) {
  for (const ScramMechanism mechanism : kScramMechanisms) {
    if (ScramName(mechanism) == name) return mechanism;
  }
  return std::nullopt;
}

std::string Sha256(std::string_view data) { return ScramHash(ScramMechanism::kSha256, data); }

std::string SecureRandomBytes(std::size_t size) {
  std::string bytes(size, '\0');
  // Not RAND_bytes, which would make a gateway without TLS or SASL initialize OpenSSL.
  LS_INVARIANT(::getentropy(bytes.data(), size) == 0, "the kernel provides up to 256 random bytes");
  return bytes;
}

ScramCredential ScramCredential::FromSaltedPassword(ScramMechanism mechanism, int iterations, std::string salt,
                                                    std::string_view salted_password) {
  return {mechanism, iterations, std::move(salt),
          ScramHash(mechanism, ScramHmac(mechanism, salted_password, "Client Key")),
          ScramHmac(mechanism, salted_password, "Server Key")};
}

ScramCredential ScramCredential::FromPassword(ScramMechanism mechanism, int iterations, std::string salt,
                                              std::string_view password) {
  const std::string salted = SaltedPassword(mechanism, iterations, salt, password);
  return FromSaltedPassword(mechanism, iterations, std::move(salt), salted);
}

ScramCredential ScramCredential::Decoy(ScramMechanism mechanism, std::string_view seed) {
  return FromSaltedPassword(mechanism, kMinScramIterations, ScramHash(mechanism, seed).substr(0, kScramSaltBytes),
                            SecureRandomBytes(32));
}

bool ScramCredential::MatchesPassword(std::string_view password) const {
  return ConstantTimeEqual(FromPassword(mechanism, iterations, salt, password).stored_key, stored_key);
}

Result<ScramExchange> ScramExchange::Begin(std::string_view message) {
  if (message.starts_with("p=")) return InvalidArgument("SCRAM channel binding is not supported");
  if (!message.starts_with("n,") && !message.starts_with("y,")) return MalformedScram();
  std::string_view rest = message.substr(2);
  const std::optional<std::string_view> authorization_id = TakeAttribute(rest, "a=");
  if (!authorization_id) {
    if (!rest.starts_with(',')) return MalformedScram();
    rest.remove_prefix(1);
  }
  ScramExchange exchange;
  exchange.gs2_header_ = message.substr(0, message.size() - rest.size());
  exchange.transcript_ = rest;
  // Optional extensions follow the nonce and are ignored.
  const std::string_view escaped_user = TakeAttribute(rest, "n=").value_or("");
  exchange.client_nonce_ = TakeAttribute(rest, "r=").value_or("");
  exchange.user_ = UnescapeSaslName(escaped_user).value_or("");
  if (exchange.user_.empty() || exchange.client_nonce_.empty() ||
      !std::ranges::all_of(exchange.client_nonce_, [](char c) { return c > ' ' && c <= '~'; })) {
    return MalformedScram();
  }
  if (authorization_id && !authorization_id->empty() && *authorization_id != escaped_user) {
    return InvalidArgument("the authorization ID must equal the user name");
  }
  return exchange;
}

std::string ScramExchange::Challenge(ScramCredential credential, std::string_view nonce) {
  credential_ = std::move(credential);
  nonce_ = client_nonce_ + std::string(nonce);
  std::string message = "r=" + nonce_ + ",s=" + Base64Encode(AsBytes(credential_.salt));
  message.append(",i=").append(std::to_string(credential_.iterations));
  transcript_.append(",").append(message).append(",");
  return message;
}

Result<std::string> ScramExchange::Finish(std::string_view message) const {
  const std::size_t proof_at = message.rfind(",p=");
  if (proof_at == std::string_view::npos) return MalformedScram();
  Result<std::string> proof = Base64Decode(message.substr(proof_at + 3));
  std::string_view rest = message.substr(0, proof_at);
  const std::string transcript = transcript_ + std::string(rest);
  if (!proof.ok() || TakeAttribute(rest, "c=") != Base64Encode(AsBytes(gs2_header_))) return MalformedScram();
  // librdkafka before 2.6.1 repeats its own nonce in front of the combined one.
  const std::optional<std::string_view> nonce = TakeAttribute(rest, "r=");
  if (nonce != nonce_ && nonce != client_nonce_ + nonce_) return InvalidArgument("wrong SCRAM nonce");

  const ScramMechanism mechanism = credential_.mechanism;
  std::string client_key = ScramHmac(mechanism, credential_.stored_key, transcript);
  if (proof->size() != client_key.size()) return MalformedScram();
  for (std::size_t i = 0; i < client_key.size(); ++i) client_key[i] = static_cast<char>(client_key[i] ^ (*proof)[i]);
  if (!ConstantTimeEqual(ScramHash(mechanism, client_key), credential_.stored_key)) {
    return InvalidCredentials();
  }
  return std::string("v=").append(Base64Encode(AsBytes(ScramHmac(mechanism, credential_.server_key, transcript))));
}

ScramLogin::ScramLogin(ScramMechanism mechanism, std::string_view user)
    : mechanism_(mechanism), nonce_(Base64Encode(AsBytes(SecureRandomBytes(24)))) {
  for (const char c : user) first_ += c == ',' ? "=2C" : c == '=' ? "=3D" : std::string(1, c);
  first_ += ",r=" + nonce_;
}

Result<std::string> ScramLogin::Prove(std::string_view challenge, std::string_view password) {
  std::string_view rest = challenge;
  const std::string_view nonce = TakeAttribute(rest, "r=").value_or("");
  const Result<std::string> salt = Base64Decode(TakeAttribute(rest, "s=").value_or("?"));
  const int iterations = LeadingNumber<int>(TakeAttribute(rest, "i=").value_or(""));
  const bool plausible = iterations >= kMinScramIterations && iterations <= 64 * kMaxScramIterations;
  if (!nonce.starts_with(nonce_) || !salt.ok() || !plausible) return MalformedScram();
  const std::string salted = SaltedPassword(mechanism_, iterations, *salt, password);
  const ScramCredential keys = ScramCredential::FromSaltedPassword(mechanism_, iterations, *salt, salted);
  const std::string last = "c=biws,r=" + std::string(nonce);
  const std::string transcript = first_ + "," + std::string(challenge) + "," + last;
  server_signature_ = Base64Encode(AsBytes(ScramHmac(mechanism_, keys.server_key, transcript)));
  const std::string signature = ScramHmac(mechanism_, keys.stored_key, transcript);
  std::string proof = ScramHmac(mechanism_, salted, "Client Key");
  for (std::size_t i = 0; i < proof.size(); ++i) proof[i] = static_cast<char>(proof[i] ^ signature[i]);
  return last + ",p=" + Base64Encode(AsBytes(proof));
}

bool ScramLogin::Trusts(std::string_view message) const {
  return ConstantTimeEqual(TakeAttribute(message, "v=").value_or(""), server_signature_);
}

}  // namespace lakestream::server
