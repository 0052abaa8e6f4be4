#include "meta/change_file.h"

#include <array>
#include <deque>

#include "base/try.h"
#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "meta/metadata_store.h"

namespace lakestream {
namespace {

constexpr std::size_t kChangeHeadBytes = 1 + 4 + 4 + 8 + 8;
constexpr std::uint64_t kMaxChangeFieldBytes = std::uint64_t{8} << 20;

struct Change {
  char kind = 0;
  std::string first;
  std::string second;
  std::int64_t a = 0;
  std::int64_t b = 0;

  /// Returns false at the end of the file, or if the frame is malformed. Extends `crc` if that is given.
  bool Read(std::istream& file, std::uint32_t* crc) {
    std::array<char, kChangeHeadBytes> head{};
    if (!file.read(head.data(), head.size())) return false;
    const auto number = [&head](std::size_t at, std::size_t bytes) {
      std::uint64_t value = 0;
      for (std::size_t i = at; i < at + bytes; ++i) value = value << 8 | static_cast<std::uint8_t>(head[i]);
      return value;
    };
    if (number(1, 4) > kMaxChangeFieldBytes || number(5, 4) > kMaxChangeFieldBytes) return false;
    kind = head[0];
    first.resize(number(1, 4));
    second.resize(number(5, 4));
    a = static_cast<std::int64_t>(number(9, 8));
    b = static_cast<std::int64_t>(number(17, 8));
    file.read(first.data(), std::ssize(first)).read(second.data(), std::ssize(second));
    if (crc != nullptr) {
      *crc = Crc32c(AsBytes(std::string_view(head.data(), head.size())), *crc);
      *crc = Crc32c(AsBytes(second), Crc32c(AsBytes(first), *crc));
    }
    return file.good();
  }
};

/// Merges one step into the records that pass through it.
class ChangeStep {
 public:
  ChangeStep(const std::string& path, std::streamoff begin, RecordSink next)
      : file_(path, std::ios::binary), next_(std::move(next)) {
    file_.seekg(begin);
    readable_ = change_.Read(file_, nullptr);
  }

  Status Pass(const SnapshotRecord& record) {
    bool replaced = false;
    while (readable_ && change_.kind != 'S' && !MetadataKeyLess(record.key, change_.first)) {
      replaced = replaced || (change_.kind == 'P' && change_.first == record.key);
      LS_TRY(Advance());
    }
    const bool cleared = clearing_ && (clear_to_.empty() || MetadataKeyLess(record.key, clear_to_));
    return replaced || cleared ? OkStatus() : next_(record);
  }

  Status Finish() {
    while (readable_ && change_.kind != 'S') LS_TRY(Advance());
    return readable_ ? OkStatus() : Unavailable("the temporary copy of a backup cannot be read");
  }

 private:
  Status Advance() {
    if (change_.kind == 'P') {
      LS_TRY(next_(SnapshotRecord{change_.first, change_.second, change_.a, change_.b}));
    } else {
      clearing_ = true;
      clear_to_ = change_.second;
    }
    readable_ = change_.Read(file_, nullptr);
    return OkStatus();
  }

  std::ifstream file_;
  const RecordSink next_;
  Change change_;
  bool readable_ = false;
  bool clearing_ = false;
  std::string clear_to_;
};

}  // namespace

ChangeWriter::ChangeWriter(std::string path) : path_(std::move(path)), file_(path_, std::ios::binary) {}

void ChangeWriter::Write(char kind, std::string_view first, std::string_view second, std::int64_t a, std::int64_t b) {
  std::string head(1, kind);
  AppendInt32(head, static_cast<std::int32_t>(first.size()));
  AppendInt32(head, static_cast<std::int32_t>(second.size()));
  AppendInt64(head, a);
  AppendInt64(head, b);
  for (const std::string_view part : {std::string_view(head), first, second}) {
    file_.write(part.data(), std::ssize(part));
    crc_ = Crc32c(AsBytes(part), crc_);
    bytes_ += std::ssize(part);
  }
}

Status ChangeWriter::Finish(std::string_view note) {
  Write('N', "", note, 0, 0);
  Write('E', "", "", crc_, 0);
  file_.close();
  return file_.good() ? OkStatus() : ResourceExhausted("cannot write the temporary copy").With("path", path_);
}

Status ChangeFiles::Add(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::streamoff begin = 0;
  Change change;
  for (std::uint32_t crc = 0, before = 0; change.Read(file, &crc); before = crc) {
    if (change.kind == 'E' && change.a == before && !steps_.empty()) return OkStatus();
    if (change.kind == 'S') {
      steps_.emplace_back(path, std::exchange(begin, file.tellg()));
      state_ = {change.a, change.b != 0};
    } else if (change.kind == 'N') {
      note_ = change.second;
    } else if (change.kind != 'P' && change.kind != 'C') {
      break;
    }
  }
  return Corrupt("the changes of a backup are damaged or were written by a later release");
}

Result<std::int64_t> ChangeFiles::Apply(const RecordSource& base, const RecordSink& sink) const {
  std::deque<ChangeStep> steps;
  RecordSink next = sink;
  for (auto step = steps_.rbegin(); step != steps_.rend(); ++step) {
    ChangeStep* const added = &steps.emplace_front(step->first, step->second, next);
    next = [added](const SnapshotRecord& record) { return added->Pass(record); };
  }
  if (base) LS_TRY(base(next).status());
  for (ChangeStep& step : steps) LS_TRY(step.Finish());
  return state_.next_version;
}

}  // namespace lakestream
