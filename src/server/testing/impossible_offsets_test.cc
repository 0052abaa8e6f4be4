// A stored offset beyond its log's end (docs/adr/0070-impossible-offsets.md).

#include "format/gateway_keys.h"
#include "format/index_key.h"
#include "server/testing/gateway_fixture.h"

namespace lakestream::server::fixture {
namespace {

/// The parameter says whether the trim marker or the log start is damaged.
class GatewayImpossibleOffset : public GatewayTest, public testing::WithParamInterface<bool> {
 protected:
  void Begin(bool maintenance) {
    gateway_.maintenance = maintenance;
    gateway_.Start().Connect().CreateTopic("t");
    for (const char* value : {"a", "b", "c"}) gateway_.Connect().Produce("t", Batch({value}));
    for (const MetadataRecord& record : world().metadata.backend()->Dump()) {
      if (const Result<IndexKey> key = IndexKey::Decode(record.key); key.ok()) log_ = key->log;
    }
    gateway_.Connect().CreateTopic("other");
  }

  void Store(const std::string& value) {
    const std::string key = GetParam() ? TrimMarkerKey(log_) : LogStartKey(log_);
    const auto put =
        world().scheduler.Run(world().metadata.Put({}, Partition::OfLog(log_), key, Buffer::CopyOf(value), {}));
    Require(put.ok(), "the write");
  }

  ErrorCode Append(const std::string& topic = "t") { return gateway_.Connect().TryProduce(topic, Batch({"d"})); }
  ErrorCode Read() { return gateway_.Connect().Call(FetchFrom("t"), 12).responses.at(0).partitions.at(0).error_code; }

  TestGateway& gateway_ = Add();
  LogId log_;
};

TEST_P(GatewayImpossibleOffset, IsReportedAndDeletesNothingUntilItsRepair) {
  Begin(true);
  Advance(15s);
  Store("9223372036854775807");
  Advance(30s);
  EXPECT_GT(Logged("maintenance is blocked .*damaged.*a stored offset lies above"), 0);
  EXPECT_EQ(Append(), kKafkaStorageError);
  gateway_.Stop();
  gateway_.Start();
  for (int i = 0; i < 30; ++i) {
    EXPECT_EQ(Append(), kKafkaStorageError);
    EXPECT_EQ(Read(), kCorruptMessage);
    Advance(10s);
    EXPECT_TRUE(gateway_.Ready().ok());
  }
  EXPECT_GT(Logged("maintenance is blocked .retention, damaged"), 0);
  EXPECT_EQ(Append("other"), kNone);
  EXPECT_EQ(gateway_.Connect().Fetch("other"), Strings{"d"});

  Store("0");
  Advance(15min);
  EXPECT_GT(Logged("no longer blocked .retention, damaged"), 0);
  EXPECT_EQ(Append(), kNone);
  EXPECT_EQ(gateway_.Connect().Fetch("t"), (Strings{"a", "b", "c", "d"}));
}

TEST_P(GatewayImpossibleOffset, AReaderThatSeesItStopsAppendsAtOnce) {
  Begin(false);
  Store("4");
  EXPECT_EQ(Read(), kCorruptMessage);
  EXPECT_EQ(Append(), kKafkaStorageError);
  Store("0");
  EXPECT_EQ(gateway_.Connect().Fetch("t"), (Strings{"a", "b", "c"}));
}

TEST_P(GatewayImpossibleOffset, AGatewayThatOnlyWritesNoticesItToo) {
  Begin(false);
  Store("90");
  for (int second = 0; second < 11; ++second) {
    Append();
    Advance(1s);
  }
  EXPECT_EQ(Append(), kKafkaStorageError);
  EXPECT_EQ(gateway_.Connect().DeleteTopic("t"), kNone);
}

INSTANTIATE_TEST_SUITE_P(MarkerOrStart, GatewayImpossibleOffset, testing::Bool());

}  // namespace
}  // namespace lakestream::server::fixture
