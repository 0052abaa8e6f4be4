#pragma once

#include <string>
#include <string_view>

#include "lakestream/status.h"

// AWS's host names, as its endpoint rules for S3 and STS give them.

namespace lakestream::s3 {

struct EndpointVariant {
  bool fips = false;
  bool dual_stack = false;
};

/// The public endpoint of "s3" or "sts" in a region. Errors: invalid_argument if there is no such variant.
Result<std::string> AwsEndpoint(const std::string& service, const std::string& region, EndpointVariant variant);

/// Whether the host is one of the public endpoints of Amazon S3, and not just some server that runs on AWS.
bool IsAmazonS3Host(std::string_view host);

}  // namespace lakestream::s3
