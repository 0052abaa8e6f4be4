#include "meta/postgres/postgres_ranges.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/try.h"
#include "meta/postgres/packed_records.h"
#include "meta/postgres/schema.h"
#include "meta/record_ranges.h"

namespace lakestream::postgres {
namespace {

constexpr std::size_t kSpansPerCount = 500;
constexpr std::size_t kSpansPerRead = 64;
constexpr int kRowsPerRead = 2000;

constexpr std::string_view kReadingSettings =
    "set local jit = off; set local enable_seqscan = off; set local enable_bitmapscan = off; ";

constexpr std::string_view kCountSpans = R"sql(
  select string_agg(int8send(older) || int8send(total) || int8send(newer), '' order by n)
  from unnest($1, $2) with ordinality u(lo, hi, n), lateral (
    select count(*) filter (where version <= $3) older, count(*) filter (where version > $3) newer,
      coalesce(sum(version % $4 * (version % $4) % $4 * (version % $4) % $4) filter (where version <= $3), 0)::int8 total
    from (select version from @.records where key >= lo and key < hi and session is null
          union all select version from @.staged where key >= lo and key < hi) r) counted)sql";

// Returns the records that fit in 8 MiB, the span of the last one, and how many records there were before that limit.
constexpr std::string_view kReadSpans = R"sql(
  select string_agg({pack}, '' order by n, key) filter (where fits), max(n) filter (where fits), count(*)
  from (select *, null::int8 "session", sum(length(value)) over (order by n, key rows unbounded preceding) <= 8388608 fits
  from (select n, r.* from unnest($1, $2, $3) with ordinality u(lo, hi, above, n), lateral (
      (select key, value, version, created_ms from @.records
       where key >= lo and key < hi and version > above and version <= $4 and session is null order by key limit $5)
      union all
      (select key, value, version, created_ms from @.staged
       where key >= lo and key < hi and version > above and version <= $4 order by key limit $5)) r
    order by n, key limit $5) page) sized)sql";

/// The bounds of some spans as row keys.
struct RowBounds {
  explicit RowBounds(std::span<const RangeReader::Span> spans) {
    for (const RangeReader::Span& span : spans) {
      from.push_back(RowKey(span.from));
      to.push_back(span.to.empty() ? std::string(kEndOfKeys) : RowKey(span.to));
      above.push_back(span.above);
    }
  }

  /// Of the spans from `first` on.
  Parameters AsParameters(std::ptrdiff_t first) const {
    Parameters parameters;
    parameters.ByteStrings(std::vector<std::string_view>(from.begin() + first, from.end()));
    parameters.ByteStrings(std::vector<std::string_view>(to.begin() + first, to.end()));
    return parameters;
  }

  std::vector<std::string> from;
  std::vector<std::string> to;
  std::vector<std::int64_t> above;
};

class PostgresRangeReader final : public RangeReader {
 public:
  explicit PostgresRangeReader(Connection& connection) : connection_(connection) {}

  bool frozen() const override { return frozen_; }

  Status Freeze() override {
    return std::exchange(frozen_, true) ? OkStatus() : connection_.BeginSnapshot(kReadingSettings);
  }

  Result<State> ReadState() override {
    LS_ASSIGN(const Rows rows, Run("select last_value + 1, layout from @.versions, @.store", Parameters()));
    if (rows.size() != 1) return Corrupt("the PostgreSQL table \"store\" must have one row");
    return State{rows.Int(0, 0), rows.Int(0, 1) == kLayout};
  }

  Result<std::vector<Counts>> Count(std::span<const Span> spans, std::int64_t version) override {
    std::vector<Counts> all;
    while (all.size() < spans.size()) {
      const std::size_t count = std::min(kSpansPerCount, spans.size() - all.size());
      Parameters parameters = RowBounds(spans.subspan(all.size(), count)).AsParameters(0);
      LS_ASSIGN(const Rows rows, Run(kCountSpans, parameters.Int(version).Int(RangeDigest::kPrime)));
      const std::string_view counts = rows.Bytes(0, 0);
      if (counts.size() != count * 3 * 8) return Corrupt("PostgreSQL returned the wrong number of results");
      for (std::size_t i = 0; i < count; ++i) {
        all.push_back(Counts{{Int64At(counts, 3 * i), Int64At(counts, 3 * i + 1)}, Int64At(counts, 3 * i + 2)});
      }
    }
    return all;
  }

  Status Read(std::span<const Span> spans, std::int64_t through, const RecordSink& sink) override {
    for (std::size_t done = 0; done < spans.size(); done += kSpansPerRead) {
      LS_TRY(ReadSome(RowBounds(spans.subspan(done, std::min(kSpansPerRead, spans.size() - done))), through, sink));
    }
    return OkStatus();
  }

 private:
  Result<Rows> Run(std::string_view sql, const Parameters& parameters) {
    if (!frozen_) LS_TRY(connection_.BeginSnapshot(kReadingSettings));
    LS_ASSIGN(Rows rows, connection_.Run(sql, parameters));
    if (!frozen_) LS_TRY(connection_.RunScript("commit"));
    return rows;
  }

  Status ReadSome(RowBounds bounds, std::int64_t through, const RecordSink& sink) {
    const std::string statement = fmt::format(fmt::runtime(kReadSpans), fmt::arg("pack", kPackRecord));
    for (std::ptrdiff_t first = 0;;) {
      Parameters parameters = bounds.AsParameters(first);
      parameters.Ints(std::span(bounds.above).subspan(static_cast<std::size_t>(first))).Int(through).Int(kRowsPerRead);
      LS_ASSIGN(const Rows rows, Run(statement, parameters));
      PackedRecord record;
      int count = 0;
      for (std::string_view page = rows.Bytes(0, 0); !page.empty(); ++count) {
        LS_ASSIGN(record, TakePackedRecord(page));
        LS_TRY(sink({std::string_view(record.row_key).substr(1), record.value, record.version, record.created_ms}));
      }
      if (count == rows.Int(0, 2) && count < kRowsPerRead) return OkStatus();
      if (count == 0) return Corrupt("a record in PostgreSQL is larger than a page");
      first += rows.Int(0, 1) - 1;
      bounds.from.at(static_cast<std::size_t>(first)) = record.row_key + '\0';
    }
  }

  Connection& connection_;
  bool frozen_ = false;
};

}  // namespace

Status ReadRanges(Connection& connection, const RangeReading& read) {
  PostgresRangeReader reader(connection);
  LS_TRY(read(reader));
  return reader.frozen() ? connection.RunScript("commit") : OkStatus();
}

}  // namespace lakestream::postgres
