// Runs under tests/servers/with_oxia.py.

#include <cstdlib>

#include "meta/oxia/oxia_metadata_store.h"
#include "meta/testing/metadata_store_conformance.h"

namespace lakestream {
namespace {

std::unique_ptr<MetadataStore> OpenTestServer(Runtime& runtime) {
  const char* const url = std::getenv("LAKESTREAM_TEST_OXIA_URL");
  return *Wait(OpenOxiaMetadataStore(runtime, OpContext(), *ParseOxiaUrl(url != nullptr ? url : "")));
}

/// Closes its sessions when it is destroyed, which stands in for waiting until they expire. tests/oxia waits for real.
class ExpiringClient final : public ForwardingMetadataStore {
 public:
  explicit ExpiringClient(std::unique_ptr<MetadataStore> store)
      : ForwardingMetadataStore(*store), store_(std::move(store)) {}
  ~ExpiringClient() override {
    for (const auto& session : sessions_) EXPECT_TRUE(Wait(session->Close(OpContext())).ok());
  }

  Task<Result<std::shared_ptr<MetadataSession>>> OpenSession(OpContext context, Duration timeout) override {
    Result<std::shared_ptr<MetadataSession>> session = co_await store_->OpenSession(context, timeout);
    if (session.ok()) sessions_.push_back(*session);
    co_return session;
  }

 private:
  std::unique_ptr<MetadataStore> store_;
  std::vector<std::shared_ptr<MetadataSession>> sessions_;
};

/// The server's only namespace, emptied.
class OxiaBackend final : public MetadataBackend {
 public:
  explicit OxiaBackend(Runtime& runtime) {
    const std::unique_ptr<MetadataStore> store = OpenTestServer(runtime);
    const std::string last = "\xf4\x8f\xbf\xbf";
    for (const Partition& shard : store->ShardPartitions()) {
      const Status emptied = Wait(store->DeleteRange(OpContext(), shard, std::string(1, '\0'), last));
      EXPECT_TRUE(emptied.ok()) << emptied.ToString();
      const KeyRange rest{shard, last, last + std::string(64, '/')};
      const Result<KeyPage> page = Wait(store->List(OpContext(), rest, "", 10'000));
      for (const std::string& key : page->keys) EXPECT_TRUE(Wait(store->Delete(OpContext(), shard, key)).ok());
    }
  }

  std::unique_ptr<MetadataStore> OpenClient(Runtime& runtime) override {
    return std::make_unique<ExpiringClient>(OpenTestServer(runtime));
  }
};

MetadataConformanceParam OnOxia() {
  MetadataConformanceParam param = OnThreads("oxia", [](Runtime& r) { return std::make_unique<OxiaBackend>(r); });
  param.remote = true;
  return param;
}

INSTANTIATE_TEST_SUITE_P(Oxia, MetadataStoreConformance, testing::Values(OnOxia()), MetadataConformanceName);

TEST_P(MetadataStoreConformance, RequestsThatCouldDamageAnOxiaShardAreRefused) {
  const Partition log = Partition::OfLog(LogId(7));
  EXPECT_EQ(Put(log, "\xff", "v").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Put(Partition::Named("\xff"), "k", "v").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Put(log, "__oxia/term", "9").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Run(store().DeleteRange(Context(), log, "/a/b", "/b/c")).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Sequence(log, "p-", 1, 1).status().code(), StatusCode::kInvalidArgument);

  ASSERT_TRUE(Put(log, "p+a-b", "v").ok());
  EXPECT_EQ(Sequence(log, "p", 1, 1).status().code(), StatusCode::kCorrupt);
  // A sequence that is in use is checked again after another write to it.
  ASSERT_TRUE(Sequence(log, "q", 1, 1).ok());
  ASSERT_TRUE(Put(log, "q-1-2-3", "v").ok());
  EXPECT_EQ(Sequence(log, "q", 1, 1).status().code(), StatusCode::kCorrupt);
}

TEST_P(MetadataStoreConformance, AnOxiaScanAcrossDepthsPagesThroughItsRangeOnly) {
  const Partition log = Partition::OfLog(LogId(7));
  for (const char* key : {"/a", "/b/c", "/b/c/d", "x/1", "x/2/3", "x/2/4", "x/2/5", "z"}) {
    ASSERT_TRUE(Put(log, key, "v").ok());
  }
  for (const int limit : {1, 2, 100}) {
    EXPECT_EQ(Keys(std::nullopt, "/", "/\xf4\x8f\xbf\xbf////z", limit),
              (std::vector<std::string>{"/a", "/b/c", "/b/c/d"}));
  }
}

TEST_P(MetadataStoreConformance, OxiaNotificationsChangeTheHintsOfTheirLogAndPrefix) {
  const Partition log = Partition::OfLog(LogId(7));
  const auto wait_for_change = [&](std::uint64_t seen) {
    ASSERT_TRUE(Run(store().AwaitChange(After(std::chrono::seconds(60)), log, seen)).ok());
    ASSERT_NE(store().ChangeHint(log), seen);
  };
  // Each shard's subscription changes every hint once.
  while (store().ChangeHint(log) < store().ShardPartitions().size()) LetTimePass(std::chrono::milliseconds(10));
  const std::uint64_t other_log = store().ChangeHint(Partition::OfLog(LogId(70)));
  const std::uint64_t fences = store().PrefixHint("/stream-write-fences/");
  ASSERT_TRUE(Run(other().Put(Context(), log, "lakestream-gc-pass", Buffer())).ok());
  for (const std::string& key : {IndexKey(7, 70, 70), std::string("/stream-write-fences/7")}) {
    EXPECT_EQ(store().PrefixHint("/stream-write-fences/"), fences);
    const std::uint64_t seen = store().ChangeHint(log);
    ASSERT_TRUE(Run(other().Put(Context(), log, key, Buffer())).ok());
    wait_for_change(seen);
  }
  EXPECT_NE(store().PrefixHint("/stream-write-fences/"), fences);
  EXPECT_EQ(store().ChangeHint(Partition::OfLog(LogId(70))), other_log);
}

}  // namespace
}  // namespace lakestream
