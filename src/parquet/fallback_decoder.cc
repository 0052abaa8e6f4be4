#include "parquet/fallback_decoder.h"

#include <arrow/memory_pool.h>
#include <arrow/util/compression.h>
#include <parquet/encoding.h>

#include <exception>
#include <memory>
#include <utility>

namespace lakestream {
namespace {

/// Arrow allocates what a page claims to hold before it has read it.
class BoundedMemoryPool final : public arrow::ProxyMemoryPool {
 public:
  explicit BoundedMemoryPool(std::uint64_t max_allocation)
      : arrow::ProxyMemoryPool(arrow::system_memory_pool()), max_allocation_(max_allocation) {}

  arrow::Status Allocate(std::int64_t size, std::int64_t alignment, std::uint8_t** out) override {
    if (std::cmp_greater(size, max_allocation_)) return TooLarge();
    return arrow::ProxyMemoryPool::Allocate(size, alignment, out);
  }
  arrow::Status Reallocate(std::int64_t old_size, std::int64_t size, std::int64_t alignment,
                           std::uint8_t** data) override {
    if (std::cmp_greater(size, max_allocation_)) return TooLarge();
    return arrow::ProxyMemoryPool::Reallocate(old_size, size, alignment, data);
  }

 private:
  static arrow::Status TooLarge() { return arrow::Status::Invalid("the page claims more than the size limit"); }

  const std::uint64_t max_allocation_;
};

}  // namespace

Result<Buffer> DecompressWithArrow(ParquetCodec codec, ByteSpan bytes, std::uint64_t size) {
  const auto decompressor = arrow::util::Codec::Create(codec == ParquetCodec::kBrotli ? arrow::Compression::BROTLI
                                                                                      : arrow::Compression::LZ4_HADOOP);
  if (!decompressor.ok()) return Unimplemented(decompressor.status().message());
  auto output = std::make_shared_for_overwrite<std::uint8_t[]>(size + 1);
  const arrow::Result<std::int64_t> made = (*decompressor)
                                               ->Decompress(static_cast<std::int64_t>(bytes.size()), bytes.data(),
                                                            static_cast<std::int64_t>(size), output.get());
  if (!made.ok()) return Corrupt(made.status().message());
  const ByteSpan filled(output.get(), static_cast<std::size_t>(*made));
  return Buffer::Share(std::move(output), filled);
}

Status DecodeDeltaWithArrow(ParquetDeltaEncoding encoding, ByteSpan bytes, std::int64_t values, std::int64_t first,
                            std::int64_t count, std::uint64_t max_bytes, std::vector<Buffer>* out) {
  BoundedMemoryPool pool(max_bytes);
  try {
    const auto decoder = parquet::MakeTypedDecoder<parquet::ByteArrayType>(
        static_cast<parquet::Encoding::type>(encoding), nullptr, &pool);
    decoder->SetData(static_cast<int>(values), bytes.data(), static_cast<int>(bytes.size()));
    std::uint64_t total = 0;
    // One at a time: with shared prefixes the values can be far larger than their page.
    for (std::int64_t i = 0; i < values; ++i) {
      parquet::ByteArray value;
      if (decoder->Decode(&value, 1) != 1) return Corrupt("the page has too few values");
      total += value.len;
      if (total > max_bytes) return ResourceExhausted("parquet page exceeds the size limit");
      if (i >= first && i - first < count) out->push_back(Buffer::CopyOf(ByteSpan(value.ptr, value.len)));
    }
    return decoder->values_left() == 0 ? OkStatus() : Corrupt("the page has too many values");
  } catch (const std::exception& error) {
    return Corrupt(error.what());
  }
}

}  // namespace lakestream
