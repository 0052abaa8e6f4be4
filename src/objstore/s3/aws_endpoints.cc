#include "objstore/s3/aws_endpoints.h"

#include <algorithm>
#include <array>

namespace lakestream::s3 {
namespace {

struct AwsPartition {
  std::string_view region_prefix;
  std::string_view suffix;
  std::string_view dual_stack_suffix;  ///< of STS; S3 has a "dualstack" label instead
};

// The last one matches every region.
constexpr std::array<AwsPartition, 7> kAwsPartitions = {{
    {"cn-", ".amazonaws.com.cn", ".api.amazonwebservices.com.cn"},
    {"eusc-", ".amazonaws.eu", ".api.amazonwebservices.eu"},
    {"us-iso-", ".c2s.ic.gov", ".api.aws.ic.gov"},
    {"us-isob-", ".sc2s.sgov.gov", ".api.aws.scloud"},
    {"eu-isoe-", ".cloud.adc-e.uk", ".api.cloud-aws.adc-e.uk"},
    {"us-isof-", ".csp.hci.ic.gov", ".api.aws.hci.ic.gov"},
    {"", ".amazonaws.com", ".api.aws"},
}};

bool ConsumePrefix(std::string_view& text, std::string_view prefix) {
  const bool found = text.starts_with(prefix);
  if (found) text.remove_prefix(prefix.size());
  return found;
}

}  // namespace

Result<std::string> AwsEndpoint(const std::string& service, const std::string& region, EndpointVariant variant) {
  const AwsPartition& partition =
      *std::ranges::find_if(kAwsPartitions, [&](const AwsPartition& p) { return region.starts_with(p.region_prefix); });
  const bool s3 = service == "s3";
  if (s3 && variant.fips && region.starts_with("cn-")) {
    return InvalidArgument("S3 has no FIPS endpoint in this region; unset AWS_USE_FIPS_ENDPOINT")
        .With("region", region);
  }
  // GovCloud's ordinary STS endpoint is its FIPS endpoint.
  if (!s3 && !variant.dual_stack && region.starts_with("us-gov-")) variant.fips = false;
  std::string url = "https://" + service;
  if (variant.fips) url += "-fips";
  if (s3 && variant.dual_stack) url += ".dualstack";
  url.append(".").append(region).append(!s3 && variant.dual_stack ? partition.dual_stack_suffix : partition.suffix);
  return url;
}

bool IsAmazonS3Host(std::string_view host) {
  if (!ConsumePrefix(host, "s3-fips") && !ConsumePrefix(host, "s3")) return false;
  ConsumePrefix(host, ".dualstack");
  if (!host.starts_with('.')) return false;
  const std::string_view after_region = host.substr(std::min(host.find('.', 1), host.size()));
  return std::ranges::any_of(kAwsPartitions,
                             [&](const AwsPartition& p) { return host == p.suffix || after_region == p.suffix; });
}

}  // namespace lakestream::s3
