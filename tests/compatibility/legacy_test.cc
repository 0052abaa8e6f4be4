// A deployment of format version 1 or 2, imported from the Java implementation's fixture.

#include <sys/wait.h>

#include <cstdlib>
#include <iterator>

#include "api/testing/api_fixture.h"
#include "format/catalog_records.h"
#include "format/index_key.h"
#include "log/deployment/deployment_config.h"
#include "log/fsck/fsck.h"
#include "log/inspect/log_summary.h"
#include "runtime/thread_runtime.h"
#include "runtime/wait.h"

namespace lakestream::api_test {
namespace {

class LegacyDeployment : public testing::TestWithParam<int> {
 protected:
  static constexpr LogId kLog = LogId(7);

  static std::string Fixture(const std::string& name) {
    std::ifstream file(std::string(LAKESTREAM_SOURCE_DIR) + "/src/format/testdata/legacy/" + name, std::ios::binary);
    return std::string(std::istreambuf_iterator<char>(file), {});
  }

  static void Put(Deployment& deployment, const Partition& partition, const std::string& key, std::string value) {
    EXPECT_OK(Wait(deployment.metadata().Put(OpContext(), partition, key, Buffer(std::move(value)), WriteGuard())));
  }

  /// Writes the fixture and a stream "s" on its log 7, then `last_value` as log 7's last index
  /// record if it is given.
  void Import(const std::string& last_value = "") {
    ThreadRuntime threads{ThreadRuntimeOptions()};
    DeploymentOptions options = EmbeddedDeployment(path_);
    options.create = true;
    const std::unique_ptr<Deployment> deployment = *Wait(Deployment::Open(threads.runtime(), options));
    const StreamMetadata stream =
        *Wait(deployment->catalog().CreateStream(OpContext(), *StreamIdentifier::Parse("s"), 1, {}));
    const std::string object = "2023/a-loc-with-dashes";
    EXPECT_OK(
        Wait(deployment->wal().Put(OpContext(), object, BufferChain(Buffer(Fixture("object.wal"))), PutMode::kCreate)));
    Bind(*deployment, stream.logs.at(0));
    const JsonValue manifest = *ParseJson(Fixture("manifest.json"), "manifest");
    for (const JsonValue& record : manifest.Find("index_records")->items) {
      if (record.Find("version")->integer != GetParam() || record.Find("key") == nullptr) continue;
      const LogId log(record.Find("log_id")->integer);
      Put(*deployment, Partition::OfLog(log), record.Find("key")->text, record.Find("value")->text);
    }
    if (!last_value.empty())
      Put(*deployment, Partition::OfLog(kLog), IndexKey{kLog, Offset(6), 305}.Encode(), last_value);
    JsonValue record = *ParseJson(*EncodeDeploymentRecord(deployment->record()), "record");
    record.members.at(0).value = JsonValue::Int(GetParam());
    Put(*deployment, Partition::OfKey(kDeploymentKey), std::string(kDeploymentKey), DumpJson(record));
    EXPECT_OK(Wait(deployment->Stop(OpContext())));
  }

  /// Makes log 7 the stream's partition in place of `created`, and registers log 9 without a stream.
  static void Bind(Deployment& deployment, LogId created) {
    const auto put = [&](const std::string& key, std::string value) {
      Put(deployment, Partition::OfKey(key), key, std::move(value));
    };
    const std::string unused = LogRegistrationKey(created);
    EXPECT_OK(Wait(deployment.metadata().Delete(OpContext(), Partition::OfKey(unused), unused, WriteGuard())));
    const std::string name = LogMappingNameOf("default", "s", 0);
    Put(deployment, Partition::Named(kLogIdGeneratorKey), LogMappingKey(name), "7");
    put(PartitionKeyOf("default", "s", 0), R"({"streamId":7})");
    put(LogRegistrationKey(kLog), R"({"key":")" + name + R"("})");
    put(LogRegistrationKey(LogId(9)), "{}");
    put(std::string(kLogIdGeneratorKey), "");
  }

  /// The names of fsck's findings.
  Texts Check() {
    ThreadRuntime threads{ThreadRuntimeOptions()};
    const std::unique_ptr<Deployment> deployment =
        *Wait(Deployment::Open(threads.runtime(), EmbeddedDeployment(path_)));
    FsckOptions options;
    options.deep = true;
    options.format_version = deployment->record().format_version;
    Texts findings;
    const FindingSink sink = [&](const Finding& finding) { findings.emplace_back(FindingName(finding.kind)); };
    const FsckStores stores{deployment->metadata(), deployment->wal(), deployment->compacted(), deployment->homes()};
    EXPECT_EQ(Wait(CheckDeployment(threads.runtime(), stores, OpContext(), options, sink))->sections, 4U);
    const LogSummary summary = *Wait(SummarizeLog(deployment->metadata(), OpContext(), kLog));
    EXPECT_EQ(summary.damaged, 0);
    EXPECT_EQ(summary.end, Offset(6));
    EXPECT_OK(Wait(deployment->Stop(OpContext())));
    return findings;
  }

  /// Runs the command on the deployment, and returns what it printed.
  std::string Run(const std::string& arguments, int expected_status = 0) {
    const std::string output = folder_.path() + "/output";
    const std::string command =
        "'" LAKESTREAM_COMMAND "' " + arguments + " --deployment '" + path_ + "' </dev/null >'" + output + "' 2>&1";
    const int status = std::system(command.c_str());
    std::ifstream file(output, std::ios::binary);
    std::string text(std::istreambuf_iterator<char>(file), {});
    EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == expected_status) << arguments << ": " << status << text;
    return text;
  }

  const TempDirectory folder_;
  const std::string path_ = folder_.path() + "/legacy";
};

TEST_P(LegacyDeployment, IsReadButNotChanged) {
  Import();
  {
    const StreamCatalog catalog = *StreamCatalog::Open(path_);
    const Log log = Must(catalog.OpenLog("s"));
    const std::string payloads = Fixture("object.wal").substr(8 + 4 * 32);
    EXPECT_EQ(ReadAll(log), (Texts{payloads.substr(0, 5), payloads.substr(8, 300)}));
    const Status refused = StatusOf(log.Append("new"));
    EXPECT_EQ(refused.code(), StatusCode::kPermissionDenied);
    EXPECT_NE(refused.message().find("format version 1 or 2"), std::string_view::npos) << refused.ToString();
  }
  EXPECT_EQ(Check(), Texts());
}

TEST_P(LegacyDeployment, IsReadByTheCommand) {
  Import();
  const std::string payloads = Fixture("object.wal").substr(8 + 4 * 32);
  EXPECT_EQ(Run("read s"), payloads.substr(0, 5) + "\n" + payloads.substr(8, 300) + "\n");
  const std::string last_key = IndexKey{kLog, Offset(6), 305}.Encode();
  EXPECT_NE(Run("inspect index " + last_key).find("a-loc-with-dashes"), std::string::npos);
  Run("inspect wal 2023/a-loc-with-dashes");
  Run("fsck --deep");
  EXPECT_NE(Run("trim s --partition 0 --before 2", 1).find("format version 1 or 2"), std::string::npos);
}

TEST_P(LegacyDeployment, FsckFindsARecordOfAMissingEntry) {
  Import("00000000000000000004-00000000000000000300-2023/a-loc-with-dashes-8");
  EXPECT_EQ(Check(), Texts{"section_mismatch"});
}

TEST_P(LegacyDeployment, FsckLeavesCompactedDataUnchecked) {
  Import("00000000000000000004-00000000000000000300-ursa-0-1.parquet-0-PARQUET");
  EXPECT_EQ(Check(), Texts{"unchecked_object"});
}

INSTANTIATE_TEST_SUITE_P(Versions, LegacyDeployment, testing::Values(1, 2));

}  // namespace
}  // namespace lakestream::api_test
