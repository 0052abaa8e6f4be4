#include <string>

#include "fuzz/fuzz_target.h"
#include "server/security/acl.h"
#include "server/security/network.h"
#include "server/security/scram.h"

// The input is tried as stored ACLs, as an ACL's host, and as a client's two SCRAM messages separated by a newline.

namespace lakestream {

void FuzzOne(ByteSpan input) {
  using namespace server;
  const std::string_view text = AsText(input);
  const Result<AclSet> acls = DecodeAcls(text);
  if (FuzzAnswer("ACLs", acls.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented})) {
    LS_INVARIANT(DecodeAcls(EncodeAcls(*acls).value()).value() == *acls, "ACLs round-trip");
  }

  const std::optional<Network> network = Network::Parse(text);
  if (FuzzAnswer("network", network.has_value()) && network) {
    LS_INVARIANT(network->Contains(*network), "a network contains its own address");
  }

  const std::size_t split = text.find('\n');
  Result<ScramExchange> exchange = ScramExchange::Begin(text.substr(0, split));
  if (!FuzzAnswer("SCRAM", exchange.status(), {StatusCode::kInvalidArgument})) return;
  static const ScramCredential credential = ScramCredential::Decoy(ScramMechanism::kSha256, "seed");
  exchange->Challenge(credential, "server");
  LS_INVARIANT(!exchange->Finish(text.substr(split + 1)).ok(), "no proof matches a decoy");
}

}  // namespace lakestream
