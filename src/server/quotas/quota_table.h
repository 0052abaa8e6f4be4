#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "format/json.h"
#include "lakestream/status.h"

namespace lakestream::server {

/// The record that holds all quotas (docs/format/gateway-security.md).
inline constexpr std::string_view kQuotasKey = "/lakestream/gateway/client-quotas";
inline constexpr std::size_t kMaxQuotaBytes = std::size_t{1} << 20;

/// Indexes kQuotaNames and QuotaRates.
enum QuotaKind : std::uint8_t { kProduceQuota, kFetchQuota, kRequestQuota, kMutationQuota, kConnectionQuota };
inline constexpr std::array<std::string_view, 5> kQuotaNames = {"producer_byte_rate", "consumer_byte_rate",
                                                                "request_percentage", "controller_mutation_rate",
                                                                "connection_creation_rate"};
/// In the units of Kafka's API; 0 where there is no quota.
using QuotaRates = std::array<double, kQuotaNames.size()>;

/// Whether a quota of this kind may have this rate.
bool IsValidQuota(std::size_t kind, double rate);
/// Requires: the rate is valid.
JsonValue QuotaRateJson(double rate);

/// Whom a quota is for. Each part is a name, an empty string for the default, or absent. It has either an address,
/// which takes only kConnectionQuota, or at least one of the others.
struct QuotaEntity {
  std::optional<std::string> user = std::nullopt;
  std::optional<std::string> client_id = std::nullopt;
  std::optional<std::string> ip = std::nullopt;

  friend auto operator<=>(const QuotaEntity&, const QuotaEntity&) = default;
};

/// For example "users/alice/clients/<default>".
std::string QuotaEntityName(const QuotaEntity& entity);

using QuotaTable = std::map<QuotaEntity, QuotaRates>;

/// The quota that applies to a client. It is shared by the clients that agree in the parts that are marked.
struct AppliedQuota {
  double rate = 0;
  bool per_user = false;
  bool per_client_id = false;
};

/// Follows Kafka's order of precedence, for each kind on its own.
std::optional<AppliedQuota> FindQuota(const QuotaTable& table, QuotaKind kind, std::string_view user,
                                      std::string_view client_id);

/// 0 if the address has none.
double FindConnectionQuota(const QuotaTable& table, std::string_view address);

/// Errors: resource_exhausted above kMaxQuotaBytes.
Result<std::string> EncodeQuotas(const QuotaTable& table);
/// An empty value has no quotas. Errors: corrupt; unimplemented for a newer format.
Result<QuotaTable> DecodeQuotas(std::string_view value);

}  // namespace lakestream::server
