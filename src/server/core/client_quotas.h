#pragma once

#include <cstdint>
#include <string_view>

#include "base/time.h"

namespace lakestream::server {

class RequestContext;

// Estimates for RequestContext::ChargeWork.
inline constexpr Duration kItemWork = std::chrono::nanoseconds(200);          ///< to examine something in memory
inline constexpr Duration kScannedRecordWork = std::chrono::microseconds(3);  ///< to list a stored record
inline constexpr Duration kLookupWork = std::chrono::microseconds(20);        ///< to read a record on its own
inline constexpr Duration kTimeSearchWork = std::chrono::microseconds(200);   ///< to find a timestamp in a partition

/// What connection_creation_rate does with a new connection.
struct ConnectionVerdict {
  Duration delay{};
  bool admitted = true;  ///< otherwise it is closed after the delay
};

/// The quotas that apply to every request or connection. Thread safety: any thread.
class ClientQuotas {
 public:
  virtual ~ClientQuotas() = default;

  /// Counts toward request_percentage, and mutes the connection if that is exceeded. Call it before the handler.
  /// Returns whether the client has that quota.
  virtual bool ChargeRequest(RequestContext& context) = 0;
  /// Counts the handler's work too, for which the client's next request is throttled.
  virtual void ChargeResponse(const RequestContext& context, Duration work) = 0;
  /// Whether the client has used up its consumer_byte_rate.
  virtual bool ExceedsFetchQuota(const RequestContext& context) = 0;
  /// See RequestContext::AdmitMutations.
  virtual bool AdmitMutations(RequestContext& context, std::int64_t partitions, bool can_retry) = 0;
  virtual ConnectionVerdict AdmitConnection(std::string_view address) = 0;
};

}  // namespace lakestream::server
