#include "server/testing/simulated_connection.h"

#include <utility>

#include "base/invariant.h"

namespace lakestream::sim {

SimulatedConnection::SimulatedConnection(std::uint64_t id, std::string pool_user) {
  session.connection_id = id;
  session.listener = "PLAINTEXT";
  session.host = "127.0.0.1";
  session.authenticated = true;
  session.client = std::make_shared<const server::PoolClient>(server::PoolClient{std::move(pool_user), id});
}

Buffer ApiVersion::EncodeRequest(std::string_view client_id, const void* request) const {
  kafka::protocol::Encoder frame;
  frame.Int16(static_cast<std::int16_t>(key));
  frame.Int16(version);
  frame.Int32(0);  // the correlation ID
  frame.Int16(static_cast<std::int16_t>(client_id.size()));
  frame.Raw(AsBytes(client_id));
  if (flexible) frame.UnsignedVarint(0);
  kafka::protocol::internal::EncodeMessage(*request_layout, request, version, frame);
  BufferChain bytes;
  for (Buffer& part : frame.Finish()) bytes.Append(std::move(part));
  return bytes.Flatten();
}

void ApiVersion::DecodeResponse(const Buffer& frame, void* response) const {
  const bool tagged = flexible && key != kafka::protocol::ApiKey::kApiVersions;
  const std::size_t header = tagged ? 9 : 8;  // size, correlation ID, tagged fields
  const Buffer body = frame.Slice(header, frame.size() - header);
  const Status decoded = kafka::protocol::internal::DecodeMessage(*response_layout, body, version, response);
  LS_INVARIANT(decoded.ok(), "a gateway's response can be decoded");
}

}  // namespace lakestream::sim
