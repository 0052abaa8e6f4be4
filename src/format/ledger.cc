#include "format/ledger.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/field_codec.h"
#include "format/gateway_keys.h"

namespace lakestream {
namespace {

constexpr std::string_view kHiddenPageName = "hidden-";
constexpr std::size_t kSerialDigits = 15;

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

void Ledger::Open(LedgerEntry entry) {
  entry.serials.assign(1, next_serial++);
  entries.push_back(std::move(entry));
}

void Ledger::Cut(LedgerEntry& entry, Offset end) {
  HideSerial(hidden, entry.serials.back(), end);
  entry.serials.push_back(next_serial++);
}

bool Ledger::Close(const TransactionRef& transaction, bool commit) {
  const auto at = std::ranges::find(entries, transaction, &LedgerEntry::transaction);
  if (at == entries.end()) return false;
  if (!commit) {
    for (const std::int64_t serial : at->serials) HideSerial(hidden, serial, Offset(0));
  }
  entries.erase(at);
  return true;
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
  }
  LS_TRY(in.Finish());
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
