#include <gtest/gtest.h>

#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"
#include "server/core/request_context.h"
#include "server/core/settings.h"
#include "server/security/acl_authorizer.h"
#include "server/security/user_store.h"

namespace lakestream::server {
namespace {

// Every later release must read these. The user is the example of RFC 7677.
constexpr std::string_view kStoredAcls = R"({"version":1,"acls":[[2,"orders",3,"User:alice","*",3,3]]})";
constexpr std::string_view kStoredUserKey =
    "/lakestream/gateway/users/04f8996da763b7a969b1028ee3007569eaf3a635486ddab211d512c85b9df8fb";
constexpr std::string_view kStoredUser =
    R"({"version":1,"name":"user","credentials":[{"mechanism":"SCRAM-SHA-256","iterations":4096,)"
    R"("salt":"W22ZaJ0SNY7soEsUEjb6gQ==","stored_key":"WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=",)"
    R"("server_key":"wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="}]})";

class StoredSecurityTest : public testing::Test {
 protected:
  void Put(std::string_view key, std::string_view value) {
    ASSERT_TRUE(sim_.Run(meta_.Put({}, Partition::OfKey(key), std::string(key), Buffer::CopyOf(value), {})).ok());
  }
  static bool MayRead(const AclAuthorizer& authorizer, const std::string& user, std::string_view topic) {
    ClientSession client;
    client.principal.assign("User:").append(user);
    return authorizer.Allowed(client, AclOperation::kRead, ResourceType::kTopic, topic);
  }

  SimScheduler sim_{1};
  MemoryMetadataStore meta_{sim_.runtime(), MemoryMetadataOptions()};
  UserStore users_{sim_.runtime(), meta_};
};

TEST_F(StoredSecurityTest, StoredUserPassesTheExchangeOfRfc7677) {
  Put(kStoredUserKey, kStoredUser);
  const User user = sim_.Run(users_.Get({}, "user")).value();
  EXPECT_EQ(EncodeUser(user), kStoredUser);
  const ScramCredential& credential = user.credentials.at(ScramMechanism::kSha256);
  EXPECT_TRUE(credential.MatchesPassword("pencil"));
  EXPECT_FALSE(credential.MatchesPassword("pencil "));

  ScramExchange exchange = ScramExchange::Begin("n,,n=user,r=rOprNGfwEbeRWgbNEkqO").value();
  EXPECT_EQ(exchange.Challenge(credential, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"),
            "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
  const std::string last =
      "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
  EXPECT_EQ(exchange.Finish(last).value(), "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
  for (std::size_t i = 0; i < last.size(); ++i) {
    std::string changed = last;
    changed[i] ^= 1;
    EXPECT_FALSE(exchange.Finish(changed).ok()) << changed;
  }
}

TEST_F(StoredSecurityTest, ErrorsDoNotQuoteADamagedUser) {
  for (std::size_t size = 1; size < kStoredUser.size(); ++size) {
    EXPECT_EQ(DecodeUser(kStoredUser.substr(0, size), "k").status().ToString(),
              "corrupt: invalid user record object=k");
  }
}

TEST_F(StoredSecurityTest, UnreadableAclsAdmitOnlySuperUsersAndAreNotOverwritten) {
  Settings settings({{"super.users", "User:root"}, {"allow.everyone.if.no.acl.found", "true"}});
  AclAuthorizer authorizer(sim_.runtime(), meta_, settings);
  for (const std::string_view damaged : {"{", R"({"version":1})", R"({"version":2,"acls":[]})",
                                         R"({"version":1,"acls":[[2,"t",3,"User:a","*",3,259]]})"}) {
    Put(kAclKey, kStoredAcls);
    EXPECT_EQ(EncodeAcls(sim_.Run(authorizer.Refresh({})).value()->acls()).value(), kStoredAcls);
    EXPECT_TRUE(MayRead(authorizer, "alice", "orders"));
    EXPECT_FALSE(MayRead(authorizer, "bob", "orders"));

    Put(kAclKey, damaged);
    EXPECT_FALSE(sim_.Run(authorizer.Update({}, [](AclSet&) {})).ok()) << damaged;
    EXPECT_FALSE(sim_.Run(authorizer.Refresh({})).ok()) << damaged;
    EXPECT_FALSE(MayRead(authorizer, "alice", "orders"));
    EXPECT_FALSE(MayRead(authorizer, "alice", "other"));
    EXPECT_TRUE(MayRead(authorizer, "root", "orders"));
  }
}

TEST_F(StoredSecurityTest, OnlyDamagedAclsAreReplacedAndOnlyOnceSaved) {
  Settings settings;
  AclAuthorizer authorizer(sim_.runtime(), meta_, settings);
  std::string saved;
  Status saving = Unavailable("disk full");
  const auto replace = [&] {
    const auto save = [&](std::string_view value) {
      saved = value;
      return saving;
    };
    return sim_.Run(ReplaceDamagedAcls(sim_.runtime(), meta_, {}, DecodeAcls(kStoredAcls).value(), save)).code();
  };
  Put(kAclKey, R"({"version":2,"acls":[]})");
  EXPECT_EQ(replace(), StatusCode::kUnimplemented);
  Put(kAclKey, "{");
  EXPECT_EQ(replace(), StatusCode::kUnavailable);
  EXPECT_NE(sim_.Run(authorizer.Refresh({})).status().ToString().find("reset-acls"), std::string::npos);
  saving = OkStatus();
  EXPECT_EQ(replace(), StatusCode::kOk);
  EXPECT_EQ(saved, "{");
  ASSERT_TRUE(sim_.Run(authorizer.Refresh({})).ok());
  EXPECT_TRUE(MayRead(authorizer, "alice", "orders"));
  EXPECT_EQ(replace(), StatusCode::kPreconditionFailed);
}

TEST_F(StoredSecurityTest, ADamagedUserCanBeDeleted) {
  Put(kStoredUserKey, "{");
  EXPECT_EQ(sim_.Run(users_.List({})).status().code(), StatusCode::kCorrupt);
  const auto remove = [](User& user) { return user.damaged ? OkStatus() : Internal("not reported as damaged"); };
  EXPECT_TRUE(sim_.Run(users_.Update({}, "user", remove)).ok());
  EXPECT_TRUE(sim_.Run(users_.List({})).value().empty());
}

}  // namespace
}  // namespace lakestream::server
