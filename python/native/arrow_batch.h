#pragma once

#include <arrow/c/abi.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lakestream/record.h"

namespace lakestream::python {

/// Builds a record batch of Arrow's C data interface, with the columns of `lakestream export --value binary`.
/// Only the interface's plain structs are used, so the consumer may have any version of Arrow, or none.
class ArrowBatch {
 public:
  /// `value_bytes` is the expected size of all values.
  explicit ArrowBatch(std::size_t value_bytes);

  static void ExportSchema(ArrowSchema* out);

  /// Throws std::length_error if a column would exceed 2 GiB.
  void Add(int partition, const kafka::Record& record);
  void Export(ArrowArray* out) &&;

  std::int64_t rows() const { return timestamp_validity_.length; }
  std::size_t value_bytes() const { return values_.bytes.size(); }

 private:
  struct Validity {
    void Add(bool valid);
    std::string bits;
    std::int64_t length = 0;
    std::int64_t nulls = 0;
  };
  struct Binary {
    void Add(std::optional<std::string_view> value);
    Validity validity;
    std::string offsets = std::string(sizeof(std::int32_t), '\0');
    std::string bytes;
  };

  std::string partitions_;
  std::string offsets_;
  Validity timestamp_validity_;
  std::string timestamps_;
  Binary keys_;
  std::string header_offsets_ = std::string(sizeof(std::int32_t), '\0');
  Binary header_names_;
  Binary header_values_;
  Binary values_;
};

}  // namespace lakestream::python
