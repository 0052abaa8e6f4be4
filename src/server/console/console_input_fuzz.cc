#include <limits>

#include "base/invariant.h"
#include "fuzz/fuzz_target.h"
#include "kafka/protocol/messages/produce.h"
#include "server/console/kafka_json.h"
#include "server/console/record_scan.h"

namespace lakestream {
namespace {

using kafka::protocol::ProduceRequest;
using namespace server::console;

void ScanBatches(ByteSpan batches) {
  ScanBudget budget{.unpacked_bytes = 1 << 20, .records_and_headers = 1000};
  RecordWindow window;
  window.to = std::numeric_limits<std::int64_t>::max();
  const Status unpacked = UnpackRecords(batches, budget, window);
  if (!FuzzAnswer("console_records", unpacked.ok() && !window.records.empty())) return;
  for (const kafka::Record& record : window.records) {
    LS_INVARIANT(window.from <= record.offset && record.offset < window.to, "records lie in their window");
  }
  const RecordQuery query{.backward = true, .limit = 10, .preview = 300};
  LS_INVARIANT(ParseJson(DumpJson(SelectRecords(window, query, budget)), "response").ok(), "the response is JSON");
}

}  // namespace

// The input is a Produce request in JSON, whose records are then scanned, or else the batches of a Fetch response.
void FuzzOne(ByteSpan input) {
  const Result<JsonValue> json = ParseJson(AsText(input), "request");
  if (!json.ok()) return ScanBatches(input);
  ProduceRequest request;
  if (!FuzzAnswer("console_request", MessageFromJson(*json, ProduceRequest::kLayout.fields, 0, &request).ok())) return;
  kafka::protocol::Encoder out;
  Encode(request, 9, out);
  LS_INVARIANT(ParseJson(DumpJson(MessageToJson(ProduceRequest::kLayout.fields, &request)), "echo").ok(), "it is JSON");
  for (const auto& topic : request.topic_data) {
    for (const auto& partition : topic.partition_data) ScanBatches(partition.records.span());
  }
}

}  // namespace lakestream
