#include "objstore/s3/bucket_read.h"

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"

namespace lakestream::s3 {
namespace {

// Far beyond any object, and within the signed 64-bit integers that servers parse ranges into.
constexpr std::uint64_t kMaxRangeOffset = std::uint64_t{1} << 60;
constexpr std::uint64_t kMinWidenedBytes = 2 * kChecksumBlockBytes;

struct WantedBytes {
  std::uint64_t offset = 0;
  std::uint64_t length = 0;                       ///< kMaxRangeOffset: to the end
  bool suffix = false;                            ///< the last `length` bytes
  std::uint64_t alignment = kChecksumBlockBytes;  ///< of the request; only whole blocks can be verified

  bool whole() const { return !suffix && offset == 0 && length == kMaxRangeOffset; }
};

/// The result of one GET.
struct ReadCopy {
  ObjectTail data;
  Integrity integrity = Integrity::kUnverifiable;
  bool server_checksum = false;
};

std::string RangeHeader(const WantedBytes& wanted) {
  if (wanted.whole()) return {};
  if (wanted.suffix) return std::string("-").append(std::to_string(wanted.length + wanted.alignment - 1));
  std::string header = std::to_string(wanted.offset - wanted.offset % wanted.alignment) + "-";
  if (wanted.length == kMaxRangeOffset) return header;
  return header + std::to_string((wanted.offset + wanted.length - 1) | (wanted.alignment - 1));
}

/// The part of the object that a successful GET returned. A server may ignore Range and send all of it.
Result<ContentRange> ReceivedRange(const BucketResponse& response) {
  const std::uint64_t size = response.body.size();
  const std::string header = http::FieldValue(response.headers, "content-range");
  if (response.http_status == 200 && header.empty()) {
    // Without a length, a connection that closes early would look like the end of the object.
    if (!response.headers.contains("content-length") && !response.headers.contains("transfer-encoding")) {
      return Unavailable("response has no Content-Length");
    }
    return ContentRange{0, size, size};
  }
  // MinIO reports the suffix of an empty object as "bytes 0--1/0".
  if (size == 0 && header.ends_with("/0")) return ContentRange();
  const std::optional<ContentRange> range = ParseContentRange(header);
  if (!range || range->length != size) {
    return Unavailable("response does not match its Content-Range").With("content_range", header).With("size", size);
  }
  return *range;
}

/// A 416 means that the range starts beyond the end, unless the size that it reports contradicts that.
Result<ReadCopy> CopyOfRefusedRange(const BucketResponse& response, const WantedBytes& wanted) {
  const std::string header = http::FieldValue(response.headers, "content-range");
  constexpr std::string_view kPrefix = "bytes */";
  if (header.starts_with(kPrefix) &&
      ParseNumber<std::uint64_t>(header.substr(kPrefix.size())).value_or(0) > wanted.offset) {
    return Unavailable("server refused a range that is within the object").With("content_range", header);
  }
  ReadCopy copy;
  copy.integrity = Integrity::kVerified;
  return copy;
}

Result<ReadCopy> CopyOfResponse(const BucketResponse& response, const WantedBytes& wanted) {
  if (response.http_status == 416) return CopyOfRefusedRange(response, wanted);
  LS_ASSIGN(const ContentRange received, ReceivedRange(response));
  const std::uint64_t size = received.object_size;
  const std::uint64_t first = wanted.suffix ? size - std::min(wanted.length, size) : std::min(wanted.offset, size);
  const ContentRange part = {first, std::min(wanted.length, size - first), size};
  if (part.first < received.first || part.first + part.length > received.first + received.length) {
    return Unavailable("server returned a different range")
        .With("offset", first)
        .With("returned_offset", received.first);
  }
  ReadCopy copy;
  copy.integrity = VerifyRange(response.headers, response.body.span(), received, part);
  copy.server_checksum = HasServerChecksum(response.headers);
  copy.data.object_size = size;
  copy.data.bytes = response.body.Slice(part.first - received.first, part.length);
  // A slice would pin the rest of its blocks, which no cache accounts for.
  if (received.length - part.length > part.length / 16) copy.data.bytes = Buffer::CopyOf(copy.data.bytes.span());
  return copy;
}

Task<Result<ReadCopy>> FetchCopy(BucketClient& client, OpContext context, std::string key, WantedBytes wanted) {
  const BucketRequest request = client.ReadRequest("GET", key, RangeHeader(wanted));
  const BucketResponse response = co_await client.Send(std::move(context), request);
  if (response.http_status != 416 || wanted.whole()) LS_CO_TRY(response.status);
  Result<ReadCopy> copy = CopyOfResponse(response, wanted);
  if (!copy.ok()) co_return client.WithLocation(copy.status(), key);
  if (copy->integrity == Integrity::kUnverifiable && wanted.whole() && !copy->server_checksum) {
    const std::string md5 = co_await client.Md5Of(BufferChain(response.body));
    if (EtagIsMd5(response.headers, md5)) copy->integrity = Integrity::kVerified;
  }
  co_return copy;
}

/// A response to a range has no server checksum, so a process that has seen no other response asks once.
Task<Result<bool>> ServerKeepsChecksums(BucketClient& client, OpContext context, std::string key) {
  ServerTraits& traits = client.traits();
  if (traits.returns_checksums || traits.asked_for_checksum) {
    co_return traits.returns_checksums.load();
  }
  LS_CO_ASSIGN(const AsyncMutex::Lock only_one, co_await traits.asking.Acquire(context));
  if (!traits.asked_for_checksum) {
    LS_CO_TRY((co_await client.ObjectHeaders(std::move(context), std::move(key))).status());
    traits.asked_for_checksum = true;
  }
  co_return traits.returns_checksums.load();
}

Task<Result<ObjectTail>> ReadVerified(BucketClient& client, OpContext context, std::string key, WantedBytes wanted) {
  // Widening would multiply the bytes of a small read, which TLS and the server's own checksums already protect.
  if (client.options().endpoint.tls && wanted.length > 0 && wanted.length < kMinWidenedBytes) {
    LS_CO_ASSIGN(const bool protected_by_server, co_await ServerKeepsChecksums(client, context, key));
    if (protected_by_server) wanted.alignment = 1;
  }
  LS_CO_ASSIGN(const ReadCopy first, co_await FetchCopy(client, context, key, wanted));
  bool accepted = first.integrity == Integrity::kVerified;
  if (first.integrity == Integrity::kUnverifiable) {
    accepted = first.server_checksum;
    if (!accepted && !wanted.whole()) {
      LS_CO_ASSIGN(accepted, co_await ServerKeepsChecksums(client, context, key));
    }
  }
  if (accepted) co_return first.data;

  LS_CO_ASSIGN(const ReadCopy second, co_await FetchCopy(client, std::move(context), key, wanted));
  if (second.integrity == Integrity::kVerified) co_return second.data;
  const bool same = first.integrity == second.integrity && first.data.object_size == second.data.object_size &&
                    first.data.bytes == second.data.bytes;
  if (!same) co_return client.WithLocation(Unavailable("two reads of an object returned different bytes"), key);
  if (second.integrity == Integrity::kUnverifiable) co_return second.data;
  const Status damaged = Corrupt("object does not match its CRC-32C").With("size", second.data.object_size);
  co_return client.WithLocation(damaged, key);
}

/// Learns the size from a GET instead of a HEAD, so that a small object takes one request.
Task<Result<ObjectTail>> ReadTailByOffset(BucketClient& client, OpContext context, std::string key,
                                          std::uint64_t length) {
  WantedBytes wanted = {0, std::max<std::uint64_t>(length, 1), false};
  LS_CO_ASSIGN(ObjectTail start, co_await ReadVerified(client, context, key, wanted));
  if (length == 0) start.bytes = Buffer();
  if (length == 0 || start.object_size <= length) co_return start;
  wanted.offset = start.object_size - length;
  LS_CO_ASSIGN(ObjectTail tail, co_await ReadVerified(client, std::move(context), key, wanted));
  if (tail.object_size == start.object_size) co_return tail;
  co_return client.WithLocation(Unavailable("object was replaced during the read"), key);
}

}  // namespace

std::optional<ContentRange> ParseContentRange(std::string_view header) {
  if (!header.starts_with("bytes ")) return std::nullopt;
  header.remove_prefix(6);
  const std::size_t dash = header.find('-');
  const std::size_t slash = header.find('/');
  if (slash == std::string_view::npos || dash > slash) return std::nullopt;
  const auto first = ParseNumber<std::uint64_t>(header.substr(0, dash));
  const auto last = ParseNumber<std::uint64_t>(header.substr(dash + 1, slash - dash - 1));
  const auto size = ParseNumber<std::uint64_t>(header.substr(slash + 1));
  if (!first || !last || !size || *first > *last || *last >= *size) return std::nullopt;
  return ContentRange{*first, *last - *first + 1, *size};
}

Task<Result<ObjectInfo>> HeadObject(BucketClient& client, OpContext context, std::string key) {
  LS_CO_ASSIGN(const http::Fields headers, co_await client.ObjectHeaders(std::move(context), key));
  const auto size = ParseNumber<std::uint64_t>(http::FieldValue(headers, "content-length"));
  const std::optional<WallTime> modified = http::ParseHttpDate(http::FieldValue(headers, "last-modified"));
  if (!size || !modified) {
    co_return client.WithLocation(Unavailable("response to HEAD lacks a valid Content-Length or Last-Modified"), key);
  }
  co_return ObjectInfo{std::move(key), *size, ObjectCrc32c(headers), *modified};
}

Task<Result<Buffer>> GetObject(BucketClient& client, OpContext context, std::string key, ByteRange range) {
  const WantedBytes wanted = {range.offset, std::min(range.length.value_or(kMaxRangeOffset), kMaxRangeOffset), false};
  if (wanted.length == 0 || wanted.offset >= kMaxRangeOffset) {
    LS_CO_TRY((co_await HeadObject(client, std::move(context), std::move(key))).status());
    co_return Buffer();
  }
  LS_CO_ASSIGN(ObjectTail read, co_await ReadVerified(client, std::move(context), std::move(key), wanted));
  co_return std::move(read.bytes);
}

Task<Result<ObjectTail>> GetObjectTail(BucketClient& client, OpContext context, std::string key, std::uint64_t length) {
  length = std::min(length, kMaxRangeOffset);
  if (!client.options().suffix_ranges) return ReadTailByOffset(client, std::move(context), std::move(key), length);
  return ReadVerified(client, std::move(context), std::move(key), {0, length, true});
}

}  // namespace lakestream::s3
