#include "meta/postgres/packed_reads.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "base/try.h"
#include "meta/postgres/packed_records.h"
#include "meta/scan_digest.h"

namespace lakestream::postgres {
namespace {

/// As FingerprintOf, in hexadecimal digits.
constexpr std::string_view kFingerprint = R"sql(left(encode(sha256(int8send(version) || int8send(created_ms)
  || int8send(length(key) - 1) || substr(key, 2) || value), 'hex'), 15))sql";

/// Those of `read`. Since both routines are stable, all lookups of a statement see one snapshot.
constexpr std::string_view kPackedReadOptions = R"sql(returns setof bytea language plpgsql stable
set plan_cache_mode = force_generic_plan set enable_seqscan = off set enable_bitmapscan = off set jit = off
set lock_timeout = '900ms')sql";

// Each row begins with the number of its lookup. An empty row means that this is not the server `p_server`.
constexpr std::string_view kPackedReadRoutines = R"sql(
-- Each list has an item for each lookup. A key is three parts, with two numbers between them. A lookup that finds what
-- it expects has no row, and without a fingerprint it expects nothing.
create or replace function @.read_keys(p_server int8, p_parts bytea[], p_shapes text, p_first text, p_second text,
  p_fingerprints text) {options} as $$
begin
  if pg_is_in_recovery() then raise 'the server is a standby'; end if;
  if p_server <> @.server() then return next ''; return; end if;
  return query select int4send(n::int4) || coalesce({pack}, '')
  from (select n, shape % 3 kind, expected, p_parts[shape / 3 * 3 + 1] || textsend(coalesce(a, ''))
          || p_parts[shape / 3 * 3 + 2] || textsend(coalesce(b, '')) || p_parts[shape / 3 * 3 + 3] bound
        from unnest(string_to_array(p_shapes, ',')::int4[], string_to_array(p_first, ','),
          string_to_array(p_second, ','), string_to_array(p_fingerprints, ',', ''))
          with ordinality u(shape, a, b, expected, n) offset 0) u
  left join lateral (
    (select * from @.records where kind = 0 and key = bound limit 1)
    union all
    (select * from @.records where kind = 1 and key < bound order by key desc limit 1)
    union all
    (select * from @.records where kind = 2 and key >= bound and key < decode('02', 'hex') order by key limit 1)) r on true
  where case when expected is null then key is not null else expected is distinct from {fingerprint} end;
end $$;

-- A page of records or keys says whether its size cut it short, and then has the records. A digest has the count, the
-- sum and, if the page is full, the last key. An empty page has no row. The numbers begin after `p_before`.
create or replace function @.read_pages(p_server int8, p_before int8, p_kinds text, p_limits text, p_from bytea[],
  p_to bytea[]) {options} as $$
begin
  if pg_is_in_recovery() then raise 'the server is a standby'; end if;
  if p_server <> @.server() then return next ''; return; end if;
  return query select int4send((p_before + n)::int4) || page
  from unnest(string_to_array(p_kinds, ',')::int4[], string_to_array(p_limits, ',')::int4[], p_from, p_to)
    with ordinality u(kind, most, lo, hi, n),
  lateral (
    select boolsend(not bool_and(fits)) || coalesce(string_agg({pack}, '') filter (where fits), '') page from (
      (select *, sum(length(value)) over (order by key rows unbounded preceding) <= 8388608 fits
       from (select key, value, version, created_ms, session from @.records
             where kind = 0 and key >= lo and key < hi order by key limit most) r)
      union all
      (select key, '', 0, 0, null, true from @.records where kind = 1 and key >= lo and key < hi order by key limit most)
    ) r having count(*) > 0
    union all
    select int8send(count(*)) || int8send((sum(('x' || {fingerprint})::bit(60)::int8) % (1::int8 << 60))::int8)
      || coalesce((array_agg(key))[most], '')
    from (select * from @.records where kind = 2 and key >= lo and key < hi order by key limit most) r
    having count(*) > 0) r;
end $$;
)sql";

// The kinds of read_keys and of read_pages.
enum class KeyKind : std::uint8_t { kEqual, kBelow, kCeiling };
enum class PageKind : std::uint8_t { kRecords, kKeys, kDigest };

/// The longest run of digits that counts as a number. The greatest 64-bit number is longer, and is a constant in keys.
constexpr std::size_t kMaxNumberDigits = 18;

/// Splits a key at its first two numbers, without their leading zeros, so that the keys of many logs have the same
/// parts around them. Those are at the even places.
std::array<std::string_view, 5> SplitAtNumbers(std::string_view key) {
  std::array<std::string_view, 5> pieces;
  std::size_t place = 0;
  for (std::size_t end = 0; place < 4;) {
    const std::size_t begin = key.find_first_of("123456789", end);
    if (begin == std::string_view::npos) break;
    end = std::min(key.find_first_not_of("0123456789", begin), key.size());
    if (end - begin > kMaxNumberDigits) continue;
    pieces[place++] = key.substr(0, begin);
    pieces[place++] = key.substr(begin, end - begin);
    key.remove_prefix(std::exchange(end, 0));
  }
  pieces[place] = key;
  return pieces;
}

/// Lists whose items are separated by commas.
template <std::size_t Count>
void AddLists(Parameters& parameters, std::array<std::string, Count> lists) {
  for (std::string& list : lists) parameters.Text(std::move(list.erase(0, 1)));
}

void AddKeyLookups(const std::vector<Lookup*>& lookups, Parameters& parameters) {
  std::vector<std::string_view> parts;
  std::map<std::array<std::string_view, 3>, std::size_t> places;
  std::array<std::string, 4> lists;
  auto& [shapes, first, second, fingerprints] = lists;
  for (const Lookup* lookup : lookups) {
    KeyKind kind = lookup->to == kEndOfKeys ? KeyKind::kCeiling : KeyKind::kEqual;
    if (lookup->kind == LookupKind::kLast) kind = KeyKind::kBelow;
    const auto pieces = SplitAtNumbers(kind == KeyKind::kBelow ? lookup->to : lookup->from);
    const auto [place, added] = places.try_emplace({pieces[0], pieces[2], pieces[4]}, parts.size());
    if (added) parts.insert(parts.end(), place->first.begin(), place->first.end());
    (shapes += ',') += std::to_string(place->second + static_cast<std::size_t>(kind));
    (first += ',') += pieces[1];
    (second += ',') += pieces[3];
    fingerprints += ',';
    if (lookup->expected) fingerprints += fmt::format("{:015x}", FingerprintOf(*lookup->expected));
  }
  AddLists(parameters.ByteStrings(parts), std::move(lists));
}

void AddPageLookups(const std::vector<Lookup*>& lookups, std::size_t before, Parameters& parameters) {
  std::array<std::string, 2> lists;
  auto& [kinds, limits] = lists;
  std::vector<std::string_view> from;
  std::vector<std::string_view> to;
  for (const Lookup* lookup : lookups) {
    PageKind kind = lookup->digest_suffices ? PageKind::kDigest : PageKind::kRecords;
    if (lookup->kind == LookupKind::kKeys) kind = PageKind::kKeys;
    (kinds += ',') += std::to_string(static_cast<int>(kind));
    (limits += ',') += std::to_string(lookup->limit);
    from.push_back(lookup->from);
    to.push_back(lookup->to);
  }
  AddLists(parameters.Int(static_cast<std::int64_t>(before)), std::move(lists));
  parameters.ByteStrings(from).ByteStrings(to);
}

bool IsPage(const Lookup& lookup) { return lookup.kind == LookupKind::kRecords || lookup.kind == LookupKind::kKeys; }

Status TakeResult(std::string_view bytes, Lookup& lookup) {
  lookup.found.clear();
  if (lookup.kind == LookupKind::kRecords && lookup.digest_suffices) {
    LS_ASSIGN(lookup.omitted.records, TakeNumber(bytes, 8));
    LS_ASSIGN(const std::int64_t sum, TakeNumber(bytes, 8));
    lookup.omitted.sum = static_cast<std::uint64_t>(sum);
    if (!bytes.empty()) lookup.omitted_through = bytes.substr(1);
    return OkStatus();
  }
  if (IsPage(lookup)) {
    LS_ASSIGN(const std::int64_t truncated, TakeNumber(bytes, 1));
    lookup.truncated = truncated != 0;
  }
  while (!bytes.empty()) {
    LS_ASSIGN(PackedRecord packed, TakePackedRecord(bytes));
    MetadataRecord& record = lookup.found.emplace_back();
    record.key = std::move(packed.row_key.erase(0, 1));
    record.value = Buffer::CopyOf(packed.value);
    record.version = packed.version;
    record.created_ms = packed.created_ms;
    record.ephemeral = packed.session.has_value();
    if (packed.session) record.session = std::to_string(*packed.session);
  }
  return OkStatus();
}

}  // namespace

std::string PackedReadsScript() {
  return fmt::format(fmt::runtime(kPackedReadRoutines), fmt::arg("options", kPackedReadOptions),
                     fmt::arg("pack", kPackRecord), fmt::arg("fingerprint", kFingerprint));
}

bool CanPack(const Batch& batch) {
  const auto staged = [](const Lookup& lookup) { return lookup.kind >= LookupKind::kStagedRecords; };
  return std::ranges::none_of(batch, [&](const auto& call) { return std::ranges::any_of(call->lookups, staged); });
}

Status RunPackedLookups(Connection& connection, const Batch& batch, const std::function<bool()>& unwanted) {
  std::vector<Lookup*> lookups;
  std::vector<Lookup*> pages;
  for (const std::shared_ptr<Call>& call : batch) {
    for (Lookup& lookup : call->lookups) (IsPage(lookup) ? pages : lookups).push_back(&lookup);
  }
  if (lookups.empty() && pages.empty()) return OkStatus();
  Parameters parameters;
  parameters.Int(connection.run());
  if (!lookups.empty()) AddKeyLookups(lookups, parameters);
  if (!pages.empty()) AddPageLookups(pages, lookups.size(), parameters);
  std::string statement = lookups.empty() ? "select @.read_pages" : "select @.read_keys";
  statement += "($1,$2,$3,$4,$5,$6)";
  if (!lookups.empty() && !pages.empty()) statement += " union all select @.read_pages($1,$7,$8,$9,$10,$11)";
  LS_ASSIGN(const Rows rows, connection.Run(statement, parameters, unwanted));

  for (Lookup* lookup : lookups) {
    if (lookup->expected) lookup->found.push_back(*lookup->expected);
  }
  lookups.insert(lookups.end(), pages.begin(), pages.end());
  for (int row = 0; row < rows.size(); ++row) {
    std::string_view bytes = rows.Bytes(row, 0);
    if (bytes.empty()) return connection.OtherServer();
    LS_ASSIGN(const std::int64_t number, TakeNumber(bytes, 4));
    if (number < 1 || number > std::ssize(lookups)) return Corrupt("PostgreSQL returned an unexpected row");
    LS_TRY(TakeResult(bytes, *lookups[static_cast<std::size_t>(number - 1)]));
  }
  return OkStatus();
}

}  // namespace lakestream::postgres
