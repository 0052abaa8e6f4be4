// Drives the Oxia client from a test script: one command per input line, and one line of output for each.
//
// usage: oxia_driver URL [OPTION VALUE]...
// It prints the status of opening first. Each command's output is a status, or "ok" and a value.

#include <iostream>
#include <map>
#include <sstream>

#include "base/try.h"
#include "meta/oxia/oxia_metadata_store.h"
#include "runtime/thread_runtime.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

using std::chrono::milliseconds;

class Driver {
 public:
  Driver(Runtime& runtime, OxiaMetadataStore& store) : runtime_(runtime), store_(store) {}

  /// A line is COMMAND [PARTITION [ARGUMENT [TIMEOUT_MS]]].
  Result<std::string> Do(const std::string& line) {
    std::istringstream words(line);
    std::string command, name, argument;
    std::int64_t timeout_ms = 60'000;
    words >> command >> name >> argument;
    if (!words.eof()) words >> timeout_ms;
    const OpContext context = OpContext().WithDeadline(runtime_.Now() + milliseconds(timeout_ms));
    const Partition partition = Partition::Named(name);

    if (command == "put") return Done(Wait(store_.Put(context, partition, argument, Buffer::CopyOf("v"))).status());
    if (command == "set") {  // KEY=VALUE
      const std::size_t equals = argument.find('=');
      const Buffer value(argument.substr(equals + 1));
      return Done(Wait(store_.Put(context, partition, argument.substr(0, equals), value)).status());
    }
    if (command == "get") {
      LS_ASSIGN(const ReadAnswer record, Wait(store_.Get(context, partition, argument)));
      return std::string(record ? record->value.text() : "none");
    }
    if (command == "floor") {
      LS_ASSIGN(const ReadAnswer record, Wait(store_.Floor(context, partition, argument)));
      return record ? record->key : "none";
    }
    if (command == "list" || command == "scan") return Keys(context, argument, command == "scan");
    if (command == "orphans") {
      int count = 0;
      LS_TRY(Wait(store_.FindOrphans(context, false, [&count](const MetadataRecord&) { ++count; })));
      return std::to_string(count);
    }
    if (command == "barrier") return Done(Wait(store_.Barrier(context, partition)));
    if (command == "session") {
      LS_ASSIGN(session_, Wait(store_.OpenSession(context, milliseconds(std::stoi(argument)))));
      return Done(OkStatus());
    }
    if (command == "ephemeral") {
      return Done(Wait(store_.CreateEphemeral(context, partition, argument, Buffer::CopyOf("e"), session_)).status());
    }
    if (command == "alive") return std::string(session_->ProvablyAlive() ? "yes" : "no");
    if (command == "close") return Done(Wait(session_->Close(context)));
    if (command == "hint") return std::to_string(store_.ChangeHint(partition));
    if (command == "shard") return std::to_string(store_.ShardIdOf(partition));
    if (command == "epoch") return std::to_string(store_.ShardMapEpoch());
    if (command == "stop") return Done(Wait(store_.Stop(context)));
    return InvalidArgument("unknown command").With("command", command);
  }

 private:
  static Result<std::string> Done(const Status& status) {
    LS_TRY(status);
    return std::string();
  }

  /// The keys in `directory` on all shards. The pages are small, so that some hold only orphans.
  Result<std::string> Keys(const OpContext& context, const std::string& directory, bool scan) {
    constexpr int kPageSize = 2;
    const KeyRange range{std::nullopt, directory, directory + "~"};
    std::string keys;
    for (std::optional<std::string> cursor = ""; cursor;) {
      if (scan) {
        LS_ASSIGN(const ScanPage page, Wait(store_.Scan(context, range, *cursor, kPageSize)));
        for (const MetadataRecord& record : page.records) keys += record.key + " ";
        cursor = page.next;
      } else {
        LS_ASSIGN(const KeyPage page, Wait(store_.List(context, range, *cursor, kPageSize)));
        for (const std::string& key : page.keys) keys += key + " ";
        cursor = page.next;
      }
    }
    return keys;
  }

  Runtime& runtime_;
  OxiaMetadataStore& store_;
  std::shared_ptr<MetadataSession> session_;
};

Status Main(int argc, char** argv) {
  LS_ASSIGN(OxiaOptions options, ParseOxiaUrl(argc > 1 ? argv[1] : ""));
  std::map<std::string, std::string> given;
  for (int i = 2; i + 1 < argc; i += 2) given[argv[i]] = argv[i + 1];
  options.tls = given.contains("tls");
  options.ca_file = given["ca_file"];
  options.cert_file = given["cert_file"];
  options.key_file = given["key_file"];
  options.server_name = given["server_name"];
  options.token = given["token"];
  options.token_file = given["token_file"];
  options.connect_timeout = milliseconds(given.contains("connect_ms") ? std::stoi(given["connect_ms"]) : 60'000);
  options.failover_timeout = options.connect_timeout;

  ThreadRuntime threads{ThreadRuntimeOptions()};
  LS_ASSIGN(const auto store, Wait(OpenOxiaMetadataStore(threads.runtime(), OpContext(), options)));
  std::cout << "ok" << std::endl;
  Driver driver(threads.runtime(), *store);
  for (std::string line; std::getline(std::cin, line);) {
    const Result<std::string> result = driver.Do(line);
    std::cout << (result.ok() ? "ok " + *result : result.status().ToString()) << std::endl;
  }
  return OkStatus();
}

}  // namespace
}  // namespace lakestream

int main(int argc, char** argv) {
  const lakestream::Status status = lakestream::Main(argc, argv);
  if (!status.ok()) std::cout << status.ToString() << std::endl;
  return status.ok() ? 0 : 1;
}
