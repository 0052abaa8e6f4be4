#include "log/reader/compacted_file_cache.h"

#include <algorithm>
#include <iterator>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "format/companion_decoder.h"
#include "format/file_index.h"
#include "log/reader/missing_object.h"

namespace lakestream {

namespace {

Status TooShort(const std::string& path, std::string_view field, std::uint64_t offset) {
  return CorruptAt("a compacted file is shorter than it was a moment before", path, field, offset);
}

/// Page by page, each compared with its rows before the next one is decompressed: so what a file claims never takes
/// more memory than what was asked for, and one page.
Result<std::vector<Buffer>> DecodePages(const std::string& path, const Companion& rows, const ParquetFile& file,
                                        const ParquetPages& pages, const Buffer& data, const Buffer& dictionary) {
  std::vector<Buffer> decoded;
  std::int64_t row = pages.first_row;
  while (row < pages.first_row + pages.rows) {
    LS_ASSIGN(const ParquetPages one, file.FindRow(row));
    // Without compression the payloads are slices of `data` and keep all of it alive, as those of a WAL object do.
    const Buffer bytes = data.Slice(one.data.offset - pages.data.offset, one.data.length);
    LS_ASSIGN(std::vector<Buffer> page, file.DecodeRows(one, bytes, dictionary, one.first_row, one.rows));
    for (std::size_t i = 0; i < page.size(); ++i) {
      const LogEntryHeader header = rows.HeaderOf(static_cast<std::size_t>(one.first_row) + i);
      if (page[i].size() == static_cast<std::size_t>(header.entry_size)) continue;
      return Corrupt("a compacted payload's size does not match its companion row")
          .With("object", path)
          .With("field", "payload")
          .With("offset", header.offset.value())
          .With("size", page[i].size())
          .With("expected", header.entry_size);
    }
    row = one.first_row + one.rows;
    decoded.insert(decoded.end(), std::make_move_iterator(page.begin()), std::make_move_iterator(page.end()));
  }
  return decoded;
}

/// Widens the missing rows to runs of whole pages, one GET each.
Result<ExtentCache::Plan> PlanPages(const ParquetFile& file, const std::vector<ExtentCache::Range>& missing, bool ahead) {
  ExtentCache::Plan plan;
  if (ahead) plan.use = ExtentCache::Use::kAhead;
  for (const ExtentCache::Range& range : missing) {
    const auto end = static_cast<std::int64_t>(range.end);
    for (auto row = static_cast<std::int64_t>(range.begin); row < end;) {
      LS_ASSIGN(const ParquetPages pages, file.FindRows(row, end - row, CompactedFileCache::kMostAtOnce));
      row = pages.first_row + pages.rows;
      plan.ranges.push_back({static_cast<std::uint64_t>(pages.first_row), static_cast<std::uint64_t>(row)});
    }
  }
  return plan;
}

}  // namespace

CompactedFileCache::CompactedFileCache(Runtime& runtime, ObjectStore& store, CacheBudget& budget,
                                       BackgroundTasks* background)
    : runtime_(runtime),
      store_(store),
      rows_(runtime, budget, background),
      tails_(runtime, budget, background),
      pages_(runtime, budget, background) {}

void CompactedFileCache::Protect(const std::string& path, bool protect) {
  rows_.Protect(path, protect);
  tails_.Protect(path, protect);
}

void CompactedFileCache::Forget(const std::string& path) {
  pages_.Forget(path);
  rows_.Forget(path);
  tails_.Forget(path);
}

Task<Result<CompanionPtr>> CompactedFileCache::FetchRows(OpContext context, std::string path, std::size_t max_rows) {
  // Whoever fetched it may have landed just before this flight started.
  if (CompanionPtr kept = rows_.Find(path)) co_return kept;
  const std::string name = CompanionNameOf(path);
  const auto decoder = std::make_shared<CompanionDecoder>(name, max_rows);
  std::uint64_t at = 0;
  std::size_t got_bytes = 0;
  do {
    const ByteRange range = {at, kCompanionPiece};
    const Result<Buffer> got = co_await store_.Get(context, name, range);
    if (!got.ok()) co_return InObject(got.status(), name);
    got_bytes = got->size();
    at += got_bytes;
    auto feed = [decoder, piece = *got] { return decoder->Feed(piece.span()); };
    Task<Status> feeding = RunBlocking(runtime_, std::move(feed));
    Status fed = co_await feeding;
    // The limit is what the record's range can hold: a companion beyond it is of something else.
    if (fed.code() == StatusCode::kResourceExhausted) fed = fed.As(StatusCode::kCorrupt);
    LS_CO_TRY(fed);
  } while (got_bytes == kCompanionPiece);
  Result<Companion> finished = decoder->Finish();
  if (!finished.ok()) co_return finished.status();
  finished->ShrinkToFit();
  const std::size_t bytes = finished->MemoryBytes();
  co_return rows_.Keep(path, *std::move(finished), bytes);
}

Task<Result<CompactedTailPtr>> CompactedFileCache::FetchTail(OpContext context, std::string path,
                                                             std::uint64_t first_bytes) {
  if (CompactedTailPtr kept = tails_.Find(path)) co_return kept;
  const Result<ObjectTail> last = co_await store_.GetTail(context, path, first_bytes);
  if (!last.ok()) co_return InObject(last.status(), path);
  const std::uint64_t size = last->object_size;
  Buffer tail = last->bytes;
  if (tail.size() != std::min(size, first_bytes)) co_return TooShort(path, "footer", size);
  LS_CO_ASSIGN(std::uint64_t wanted, ParquetFile::TailNeeded(path, size, tail.span()));
  // Each round asks for what the one before told of: the footer, then the offset indexes.
  while (wanted > tail.size()) {
    const std::uint64_t more = wanted - tail.size();
    const ByteRange range = {size - wanted, more};
    const Result<Buffer> got = co_await store_.Get(context, path, range);
    if (!got.ok()) co_return InObject(got.status(), path);
    if (got->size() != more) co_return TooShort(path, "footer", size - wanted + got->size());
    BufferChain chain(*got);
    chain.Append(tail);
    tail = chain.Flatten();
    LS_CO_ASSIGN(wanted, ParquetFile::TailNeeded(path, size, tail.span()));
  }
  LS_CO_ASSIGN(ParquetFile file, ParquetFile::Open(path, size, tail.span()));
  // The callers decode what they need of a larger file, so keeping it would cache that twice.
  const Buffer whole = size <= kParquetFirstTail ? tail : Buffer();
  const std::size_t bytes = file.MemoryBytes() + whole.size();
  const CompactedTailPtr kept = tails_.Keep(path, CompactedTail{std::move(file), whole}, bytes);
  co_return tail.size() == size ? std::make_shared<const CompactedTail>(CompactedTail{kept->file, tail}) : kept;
}

Task<Result<Buffer>> CompactedFileCache::FetchRange(OpContext context, std::string path, CompactedTailPtr tail,
                                                    ParquetRange range) {
  if (!tail->whole.empty()) {
    // Uncompressed pages would keep the whole file in memory.
    const Buffer slice = tail->whole.Slice(range.offset, range.length);
    co_return range.length + kParquetFirstTail < tail->whole.size() ? Buffer::CopyOf(slice.span()) : slice;
  }
  const ByteRange bytes = {range.offset, range.length};
  Result<Buffer> got = co_await store_.Get(std::move(context), path, bytes);
  if (!got.ok()) co_return InObject(got.status(), path);
  if (got->size() != range.length) co_return TooShort(path, "page", range.offset + got->size());
  co_return got;
}

Task<Result<std::vector<Buffer>>> CompactedFileCache::FetchPages(OpContext context, std::string path, CompanionPtr rows,
                                                                 CompactedTailPtr tail, ExtentCache::Range range) {
  const auto first = static_cast<std::int64_t>(range.begin);
  const auto count = static_cast<std::int64_t>(range.end - range.begin);
  LS_CO_ASSIGN(const ParquetPages pages, tail->file.FindRows(first, count, kMostAtOnce));
  // Neighbouring runs may have been cut by a damaged copy of the footer.
  if (pages.first_row != first || pages.rows != count) {
    co_return CorruptAt("the pages of a compacted file changed between two reads", path, "page", pages.data.offset);
  }
  Task<Result<Buffer>> data_fetch = FetchRange(context, path, tail, pages.data);
  LS_CO_ASSIGN(const Buffer data, co_await data_fetch);
  Buffer dictionary;
  if (pages.dictionary) {
    Task<Result<Buffer>> dictionary_fetch = FetchRange(context, path, tail, *pages.dictionary);
    LS_CO_ASSIGN(dictionary, co_await dictionary_fetch);
  }
  using Decoded = Result<std::vector<Buffer>>;
  auto decode = [path, rows, tail, pages, data, dictionary]() -> Decoded {
    return DecodePages(path, *rows, tail->file, pages, data, dictionary);
  };
  Task<Decoded> decoding = RunBlocking(runtime_, std::move(decode));
  co_return co_await decoding;
}

Task<Result<CompanionPtr>> CompactedFileCache::Rows(OpContext context, std::string path, std::size_t max_rows) {
  if (CompanionPtr kept = rows_.Find(path)) co_return kept;
  // Records that disagree about the rows must not share what was decoded for one of them.
  const std::string key = path + "\n" + std::to_string(max_rows);
  const auto fetch = [this, &path, max_rows](OpContext own) { return FetchRows(std::move(own), path, max_rows); };
  Task<Result<CompanionPtr>> shared = rows_.Load(std::move(context), key, fetch);
  co_return co_await shared;
}

Task<Result<CompactedTailPtr>> CompactedFileCache::Tail(OpContext context, std::string path,
                                                        std::uint64_t payload_bytes) {
  if (CompactedTailPtr kept = tails_.Find(path)) co_return kept;
  // An eighth more covers the rows' lengths and the page headers. A disk would save no round trip.
  const bool bucket = store_.capabilities().read_block_bytes == 0;
  const std::uint64_t bytes = kParquetFirstTail + (bucket ? payload_bytes + payload_bytes / 8 : 0);
  const auto fetch = [this, &path, bytes](OpContext own) { return FetchTail(std::move(own), path, bytes); };
  Task<Result<CompactedTailPtr>> shared = tails_.Load(std::move(context), path, fetch);
  co_return co_await shared;
}

Task<Result<std::vector<Buffer>>> CompactedFileCache::Payloads(OpContext context, std::string path, CompanionPtr rows,
                                                               CompactedTailPtr tail, std::int64_t first,
                                                               std::int64_t count, bool ahead) {
  std::vector<Buffer> payloads;
  if (count == 0) co_return payloads;
  const ExtentCache::Range wanted = {static_cast<std::uint64_t>(first), static_cast<std::uint64_t>(first + count)};
  ExtentCache::Request request;
  request.ranges.push_back(wanted);
  request.ahead = ahead;
  request.plan = [&](const std::vector<ExtentCache::Range>& missing) { return PlanPages(tail->file, missing, ahead); };
  request.load = [&](OpContext own, ExtentCache::Range range) {
    return FetchPages(std::move(own), path, rows, tail, range);
  };
  Task<Result<std::vector<ExtentCache::ExtentPtr>>> get = pages_.Get(std::move(context), path, std::move(request));
  LS_CO_ASSIGN(const std::vector<ExtentCache::ExtentPtr> runs, co_await get);
  if (ahead) co_return payloads;
  payloads.reserve(static_cast<std::size_t>(count));
  for (const ExtentCache::ExtentPtr& run : runs) {
    const std::uint64_t end = std::min(wanted.end, run->range.end);
    for (std::uint64_t row = std::max(wanted.begin, run->range.begin); row < end; ++row) {
      payloads.push_back(run->data[row - run->range.begin]);
    }
  }
  co_return payloads;
}

}  // namespace lakestream
