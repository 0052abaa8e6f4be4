#pragma once

#include <arrow/io/interfaces.h>
#include <arrow/result.h>
#include <arrow/status.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "lakestream/buffer.h"

namespace lakestream {

/// Collects what Arrow's Parquet writers produce until it is taken. Not thread-safe.
class MemoryOutputStream final : public arrow::io::OutputStream {
 public:
  static constexpr std::size_t kOnePiece = std::string::npos;

  /// Take returns pieces of at most `piece_bytes`. Pieces of one size do not fragment the heap.
  explicit MemoryOutputStream(std::size_t piece_bytes)
      : piece_bytes_(piece_bytes), expected_bytes_(piece_bytes == kOnePiece ? 0 : piece_bytes) {}

  arrow::Status Write(const void* data, std::int64_t size) override {
    for (std::string_view rest(static_cast<const char*>(data), static_cast<std::size_t>(size)); !rest.empty();) {
      if (piece_.empty()) piece_.reserve(expected_bytes_);
      const std::string_view part = rest.substr(0, piece_bytes_ - piece_.size());
      piece_ += part;
      rest.remove_prefix(part.size());
      if (piece_.size() == piece_bytes_) FinishPiece();
    }
    written_ += size;
    return arrow::Status::OK();
  }
  using arrow::io::OutputStream::Write;
  arrow::Status Close() override {
    closed_ = true;
    return arrow::Status::OK();
  }
  arrow::Result<std::int64_t> Tell() const override { return written_; }
  bool closed() const override { return closed_; }

  std::int64_t written() const { return written_; }
  /// The bytes that Take would return.
  std::size_t buffered() const { return chain_.size() + piece_.size(); }
  BufferChain Take() {
    FinishPiece();
    return std::exchange(chain_, BufferChain());
  }

 private:
  void FinishPiece() {
    expected_bytes_ = std::max(expected_bytes_, piece_.size());
    chain_.Append(Buffer(std::exchange(piece_, std::string())));
  }

  const std::size_t piece_bytes_;
  std::size_t expected_bytes_;  ///< reserved for a new piece, because growing it in steps would copy it again
  BufferChain chain_;
  std::string piece_;
  std::int64_t written_ = 0;
  bool closed_ = false;
};

}  // namespace lakestream
