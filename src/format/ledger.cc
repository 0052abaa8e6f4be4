#include "format/ledger.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "format/field_codec.h"
#include "format/gateway_keys.h"

namespace lakestream {
namespace {

constexpr std::string_view kHiddenPageName = "hidden-";
constexpr std::size_t kSerialDigits = 15;
constexpr std::int64_t kMaxLedgerEntries = 5000;
// An open transaction keeps later serials from moving to pages. Beyond this, new transactions wait for it.
constexpr std::int64_t kMaxInlineSerials = 65'536;
// While pages keep up, `hidden` stays shorter than this, and nobody's aborts are counted.
constexpr std::int64_t kUncountedSerials = 1024;
// A user may hold this many times what is still free: four fifths if alone.
constexpr std::int64_t kHeldPerFree = 4;

void HideSerial(HiddenSerials& hidden, std::int64_t serial, Offset from) {
  const auto at = std::ranges::lower_bound(hidden, serial, {}, &HiddenSerial::serial);
  if (at != hidden.end() && at->serial == serial) {
    at->from = std::min(at->from, from);
  } else {
    hidden.insert(at, HiddenSerial{serial, from});
  }
}

void WriteHiddenSerials(FieldWriter& out, const HiddenSerials& hidden, std::int64_t first) {
  out.Count(hidden.size());
  for (const HiddenSerial& one : hidden) {
    out.Number(one.serial - std::exchange(first, one.serial + 1));
    out.Number(one.from.value());
  }
}

HiddenSerials ReadHiddenSerials(FieldReader& in, std::int64_t first, std::int64_t last) {
  HiddenSerials hidden(in.Count("hidden", 2));
  for (HiddenSerial& one : hidden) {
    one.serial = first + in.Number("serial", 0, last - first - 1);
    one.from = Offset(in.Number("from"));
    first = one.serial + 1;
  }
  return hidden;
}

}  // namespace

bool Hides(const HiddenSerials& hidden, std::int64_t serial, Offset offset) {
  const auto at = std::ranges::lower_bound(hidden, serial, {}, &HiddenSerial::serial);
  return at != hidden.end() && at->serial == serial && offset >= at->from;
}

const LedgerEntry* Ledger::Find(const TransactionRef& transaction) const {
  const auto at = std::ranges::find(entries, transaction, &LedgerEntry::transaction);
  return at == entries.end() ? nullptr : &*at;
}

const LedgerEntry* Ledger::EntryOf(std::int64_t serial) const {
  for (const LedgerEntry& entry : entries) {
    if (std::ranges::binary_search(entry.serials, serial)) return &entry;
  }
  return nullptr;
}

Offset Ledger::Stable(Offset end) const {
  for (const LedgerEntry& entry : entries) end = std::min(end, entry.begin);
  return end;
}

std::int64_t Ledger::FirstOpenSerial() const {
  std::int64_t first = next_serial;
  for (const LedgerEntry& entry : entries) first = std::min(first, entry.serials.front());
  return first;
}

bool Ledger::Admits(std::int64_t user) const {
  const std::int64_t open = std::ranges::count(entries, user, &LedgerEntry::user);
  const auto found = aborts.find(user);
  const std::int64_t aborted = found == aborts.end() ? 0 : found->second;
  // Half of the serials are left for cuts.
  return open < kHeldPerFree * (kMaxLedgerEntries - std::ssize(entries)) &&
         aborted < kHeldPerFree * (kMaxInlineSerials - std::ssize(hidden)) && next_serial < kMaxSerials / 2;
}

void Ledger::Open(LedgerEntry entry) {
  LS_INVARIANT(Find(entry.transaction) == nullptr, "a transaction has one entry in a log");
  entry.serials.assign(1, next_serial++);
  entries.push_back(std::move(entry));
}

void Ledger::Cut(LedgerEntry& entry, Offset end) {
  LS_INVARIANT(!entry.serials.empty() && entry.serials.back() < next_serial, "an entry's serials ascend");
  HideSerial(hidden, entry.serials.back(), end);
  entry.serials.push_back(next_serial++);
}

bool Ledger::Close(const TransactionRef& transaction, bool commit) {
  const auto at = std::ranges::find(entries, transaction, &LedgerEntry::transaction);
  if (at == entries.end()) return false;
  if (!commit) {
    for (const std::int64_t serial : at->serials) HideSerial(hidden, serial, Offset(0));
    if (std::ssize(hidden) > kUncountedSerials) ++aborts[at->user];
  }
  entries.erase(at);
  return true;
}

void Ledger::NotePaged(std::int64_t last) {
  LS_INVARIANT(paged <= last && last <= FirstOpenSerial(), "pages only grow, and describe only closed serials");
  const std::int64_t before = std::ssize(hidden);
  paged = last;
  std::erase_if(hidden, [last](const HiddenSerial& one) { return one.serial < last; });
  if (std::ssize(hidden) <= kUncountedSerials) aborts.clear();
  // Serials do not say whose they are, so all counts shrink alike.
  for (auto& [user, count] : aborts) count = count * std::ssize(hidden) / before;
  std::erase_if(aborts, [](const auto& item) { return item.second == 0; });
}

std::string LedgerKey(LogId log) { return GatewayLogKey(log, "ledger"); }

std::string HiddenPageKey(LogId log, std::int64_t first) {
  const std::string digits = std::to_string(first);
  return GatewayLogKey(log, kHiddenPageName).append(kSerialDigits - digits.size(), '0').append(digits);
}

bool IsHiddenPageKeyOf(std::string_view key, LogId log) { return key.starts_with(GatewayLogKey(log, kHiddenPageName)); }

Buffer EncodeLedger(const Ledger& ledger) {
  FieldWriter out;
  out.Number(ledger.floor);
  out.Number(ledger.paged);
  out.Number(ledger.next_serial);
  WriteHiddenSerials(out, ledger.hidden, ledger.paged);
  out.Count(ledger.entries.size());
  for (const LedgerEntry& entry : ledger.entries) {
    out.Text(entry.transaction.digest);
    out.Number(entry.transaction.number);
    out.Number(entry.producer_id);
    out.Number(entry.started_ms);
    out.Number(entry.deadline_ms);
    out.Number(entry.begin.value());
    out.Count(entry.serials.size());
    for (const std::int64_t serial : entry.serials) out.Number(serial);
    out.Number(entry.user);
  }
  out.Count(ledger.aborts.size());
  for (const auto& [user, count] : ledger.aborts) {
    out.Number(user);
    out.Number(count);
  }
  return out.Finish();
}

Result<Ledger> DecodeLedger(ByteSpan value, std::string_view key) {
  FieldReader in(value, key);
  Ledger ledger;
  ledger.floor = in.Number("floor", 0, kMaxSerials);
  ledger.paged = in.Number("paged", ledger.floor, kMaxSerials);
  ledger.next_serial = in.Number("next_serial", ledger.paged, kMaxSerials);
  ledger.hidden = ReadHiddenSerials(in, ledger.paged, ledger.next_serial);
  ledger.entries.resize(in.Count("entries", kTransactionDigestLength));
  for (LedgerEntry& entry : ledger.entries) {
    entry.transaction.digest = in.Digest("transaction", kTransactionDigestLength);
    entry.transaction.number = in.Number("number");
    entry.producer_id = in.Number("producer_id");
    entry.started_ms = in.Number("started_ms");
    entry.deadline_ms = in.Number("deadline_ms");
    entry.begin = Offset(in.Number("begin"));
    entry.serials.resize(in.Count("serials"));
    in.Require(!entry.serials.empty(), "serials");
    std::int64_t least = ledger.paged;
    for (std::int64_t& serial : entry.serials) {
      serial = in.Number("serial", least, ledger.next_serial - 1);
      least = serial + 1;
    }
    entry.user = in.Number("user");
  }
  std::int64_t previous_user = -1;
  for (std::size_t left = in.Count("aborts", 2); left > 0; --left) {
    const std::int64_t user = in.Number("user");
    in.Require(std::exchange(previous_user, user) < user, "user");
    ledger.aborts[user] = in.Number("count", 1, std::ssize(ledger.hidden));
  }
  const Status status = in.Finish();
  if (status.code() == StatusCode::kCorrupt)
    return status.With("remedy",
                       "restore a backup, which takes the whole deployment back to its time, or delete this topic with "
                       "all its records");
  LS_TRY(status);
  return ledger;
}

Buffer EncodeHiddenPage(const HiddenPage& page) {
  FieldWriter out;
  out.Number(page.first);
  out.Number(page.last);
  out.Number(page.end.value());
  WriteHiddenSerials(out, page.hidden, page.first);
  return out.Finish();
}

Result<HiddenPage> DecodeHiddenPage(ByteSpan value, std::string_view key) {
  FieldReader in(value, key);
  HiddenPage page;
  page.first = in.Number("first", 0, kMaxSerials);
  page.last = in.Number("last", page.first + 1, kMaxSerials);
  page.end = Offset(in.Number("end"));
  page.hidden = ReadHiddenSerials(in, page.first, page.last);
  LS_TRY(in.Finish());
  return page;
}

}  // namespace lakestream
