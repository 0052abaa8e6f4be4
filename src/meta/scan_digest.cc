#include "meta/scan_digest.h"

#include <openssl/evp.h>

#include <array>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/invariant.h"
#include "base/try.h"
#include "meta/iterators.h"
#include "runtime/scan_steps.h"

namespace lakestream {
namespace {

constexpr int kRecordsPerDigestPage = 2000;

Task<Result<ScanPage>> AddOmitted(Task<Result<ScanPage>> scan, ScanDigest& digest) {
  Result<ScanPage> page = co_await scan;
  if (page.ok()) digest.Add(page->omitted);
  co_return page;
}

}  // namespace

// PostgreSQL computes the same (meta/postgres/packed_reads.cc).
std::uint64_t FingerprintOf(const MetadataRecord& record) {
  std::string bytes;
  for (const std::int64_t number : {record.version, record.created_ms, std::ssize(record.key)}) {
    for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  }
  bytes.append(record.key).append(record.value.text());
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  const bool hashed = EVP_Digest(bytes.data(), bytes.size(), hash.data(), nullptr, EVP_sha256(), nullptr) == 1;
  LS_INVARIANT(hashed, "OpenSSL provides SHA-256");
  std::uint64_t first = 0;
  for (std::size_t i = 0; i < sizeof(first); ++i) first = first << 8 | hash[i];
  return first >> (64 - ScanDigest::kFingerprintBits);
}

Task<Result<ScanDigest>> DigestRange(Runtime& runtime, MetadataStore& meta, OpContext context, KeyRange range) {
  LS_INVARIANT(range.partition.has_value(), "a digest is of one partition");
  range.digest_suffices = true;
  ScanDigest digest;
  const auto source = [&](OpContext call, std::string cursor) {
    Task<Result<ScanPage>> scan = meta.Scan(std::move(call), range, std::move(cursor), kRecordsPerDigestPage);
    return AsIteratorPage(AddOmitted(std::move(scan), digest), &ScanPage::records);
  };
  for (StoreIterator<MetadataRecord> records(std::move(context), source); !records.done();) {
    LS_CO_ASSIGN(std::vector<MetadataRecord> page, co_await records.NextPage());
    const std::function<Status()> add = [&digest, &page] {
      for (const MetadataRecord& record : std::exchange(page, {})) digest.Add(FingerprintOf(record));
      return OkStatus();
    };
    LS_CO_TRY(co_await RunScanStep(runtime, page.size(), add));
  }
  co_return digest;
}

}  // namespace lakestream
