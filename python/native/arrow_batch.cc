#include "arrow_batch.h"

#include <sys/mman.h>
#include <unistd.h>

#include <limits>
#include <memory>
#include <stdexcept>
#include <utility>
#include <vector>

#include "codec/utf8.h"

namespace lakestream::python {
namespace {

template <class Number>
void AppendNumber(std::string& buffer, Number number) {
  buffer.append(reinterpret_cast<const char*>(&number), sizeof(number));
}

std::string EscapeInvalidUtf8(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string escaped;
  while (!text.empty()) {
    const std::size_t length = Utf8Length(text);
    const auto byte = static_cast<unsigned char>(text.front());
    escaped += length > 0 ? std::string(text.substr(0, length))
                          : std::string{'\\', 'x', kDigits[byte >> 4], kDigits[byte & 15]};
    text.remove_prefix(length > 0 ? length : 1);
  }
  return escaped;
}

/// Owns the memory of an ArrowSchema or ArrowArray. A consumer may move children out, and release them separately.
template <class Struct>
struct ArrowNode {
  static void Release(Struct* node) {
    delete static_cast<ArrowNode*>(node->private_data);
    node->release = nullptr;
  }

  ~ArrowNode() {
    for (Struct& child : children) {
      if (child.release != nullptr) child.release(&child);
    }
  }

  /// The result owns this node.
  Struct Finish(std::vector<Struct> adopted) {
    children = std::move(adopted);
    for (Struct& child : children) child_pointers.push_back(&child);
    Struct node = {};
    node.n_children = static_cast<std::int64_t>(children.size());
    node.children = child_pointers.data();
    node.release = Release;
    node.private_data = this;
    return node;
  }

  std::vector<Struct> children;
  std::vector<Struct*> child_pointers;
  std::vector<std::string> buffers;
  std::vector<const void*> buffer_pointers;
};

ArrowSchema Field(const char* name, const char* format, bool nullable, std::vector<ArrowSchema> children = {}) {
  ArrowSchema field = (new ArrowNode<ArrowSchema>)->Finish(std::move(children));
  field.name = name;
  field.format = format;
  field.flags = nullable ? ARROW_FLAG_NULLABLE : 0;
  return field;
}

/// The first buffer is the validity bitmap.
template <class... Buffers>
ArrowArray Array(std::int64_t length, std::int64_t nulls, std::vector<ArrowArray> children, Buffers... buffers) {
  auto* const node = new ArrowNode<ArrowArray>;
  (node->buffers.push_back(std::move(buffers)), ...);
  for (const std::string& buffer : node->buffers) node->buffer_pointers.push_back(buffer.data());
  if (nulls == 0) node->buffer_pointers.front() = nullptr;
  ArrowArray array = node->Finish(std::move(children));
  array.length = length;
  array.null_count = nulls;
  array.n_buffers = static_cast<std::int64_t>(node->buffers.size());
  array.buffers = node->buffer_pointers.data();
  return array;
}

}  // namespace

ArrowBatch::ArrowBatch(std::size_t value_bytes) {
  values_.bytes.reserve(value_bytes + value_bytes / 16);
#ifdef MADV_POPULATE_WRITE
  // A consumer that keeps its batches needs new pages for each, and one call is cheaper than a fault for every page.
  // Kernels before 5.14 refuse it, which is harmless.
  const auto page = static_cast<std::size_t>(getpagesize());
  void* start = values_.bytes.data();
  std::size_t length = value_bytes;
  if (std::align(page, page, start, length) != nullptr) madvise(start, length - length % page, MADV_POPULATE_WRITE);
#endif
}

void ArrowBatch::Validity::Add(bool valid) {
  if (length % 8 == 0) bits.push_back('\0');
  if (valid) bits.back() = static_cast<char>(bits.back() | 1 << (length % 8));
  nulls += valid ? 0 : 1;
  ++length;
}

void ArrowBatch::Binary::Add(std::optional<std::string_view> value) {
  validity.Add(value.has_value());
  if (value) bytes.append(*value);
  if (bytes.size() > std::size_t{std::numeric_limits<std::int32_t>::max()}) {
    throw std::length_error("a record is too large for an Arrow batch");
  }
  AppendNumber(offsets, static_cast<std::int32_t>(bytes.size()));
}

void ArrowBatch::ExportSchema(ArrowSchema* out) {
  const ArrowSchema header = Field("item", "+s", false, {Field("key", "u", false), Field("value", "z", true)});
  *out = Field("", "+s", false,
               {Field("partition", "i", false), Field("offset", "l", false), Field("timestamp", "tsu:UTC", true),
                Field("key", "z", true), Field("headers", "+l", false, {header}), Field("value", "z", true)});
}

void ArrowBatch::Add(int partition, const kafka::Record& record) {
  AppendNumber<std::int32_t>(partitions_, partition);
  AppendNumber<std::int64_t>(offsets_, record.offset);
  const bool timed = record.timestamp_ms >= 0 && record.timestamp_ms <= std::numeric_limits<std::int64_t>::max() / 1000;
  timestamp_validity_.Add(timed);
  AppendNumber<std::int64_t>(timestamps_, timed ? record.timestamp_ms * 1000 : 0);
  keys_.Add(record.key);
  for (const kafka::RecordHeader& header : record.headers) {
    if (IsUtf8(header.key)) {
      header_names_.Add(header.key);
    } else {
      header_names_.Add(EscapeInvalidUtf8(header.key));
    }
    header_values_.Add(header.value);
  }
  AppendNumber(header_offsets_, static_cast<std::int32_t>(header_names_.validity.length));
  values_.Add(record.value);
}

void ArrowBatch::Export(ArrowArray* out) && {
  const auto binary = [](Binary& column) {
    return Array(column.validity.length, column.validity.nulls, {}, std::move(column.validity.bits),
                 std::move(column.offsets), std::move(column.bytes));
  };
  const std::string all_valid;
  const ArrowArray headers =
      Array(header_names_.validity.length, 0, {binary(header_names_), binary(header_values_)}, all_valid);
  *out = Array(
      rows(), 0,
      {Array(rows(), 0, {}, all_valid, std::move(partitions_)), Array(rows(), 0, {}, all_valid, std::move(offsets_)),
       Array(rows(), timestamp_validity_.nulls, {}, std::move(timestamp_validity_.bits), std::move(timestamps_)),
       binary(keys_), Array(rows(), 0, {headers}, all_valid, std::move(header_offsets_)), binary(values_)},
      all_valid);
}

}  // namespace lakestream::python
