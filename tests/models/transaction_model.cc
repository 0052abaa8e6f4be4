// A compare-and-set is one step if its new value depends only on the record that it replaces. Where it depends on an
// earlier read of another record, that read is a step of its own. A transaction's number also stands for its epoch.

#include "tests/models/transaction_model.h"

#include <algorithm>
#include <array>
#include <bit>
#include <map>
#include <string>

#include "tests/models/explorer.h"

namespace lakestream::models {
namespace {

using Byte = std::uint8_t;
using enum TransactionFlaw;
template <std::size_t size>
using Bytes = std::array<Byte, size>;
/// Indexed by a transaction's number, from 1.
using ByNumber = Bytes<3>;

constexpr const char* kAbortedRead = "a reader is given a record that was not committed";
constexpr const char* kDuplicate = "a reader is given a record twice";
constexpr const char* kTorn = "a committed record is lost";
constexpr const char* kWrongOffset = "a stable offset is not that of the last commit";
constexpr const char* kHangs = "an entry stays open forever";
constexpr const char* kVacuous = "the last transaction never commits";

constexpr int kSerials = 8;
constexpr int kGroup = 2;  ///< a transaction's participants are the logs 0 and 1, and the group

enum Status : Byte { kIdle, kOpen, kCommit, kAbort };
enum class Phase : Byte {
  kReady,
  kOff,
  kClaimed,
  kCutting,
  kEnlisted,
  kOpened,
  kStamped,
  kSent,
  kStored,
  kKnowsDecision,
  kReadTransaction,
  kReadLedger,
  kClosing,
  kReadEnd,
  kWrotePage,
  kReadPending,
  kCopied,
};

/// The process-local state of a leader, finisher, coordinator, pager or copier.
struct Actor {
  Phase phase = Phase::kReady;
  Byte number = 0;
  Byte part = 0;
  Byte serials = 0;  ///< a set
  Byte value = 0;    ///< an offset, a status or a time, by the phase
};

struct Ledger {
  Byte next = 0;
  Byte paged = 0;  ///< lower serials are looked up in the page
  Byte floor = 0;
  ByNumber entries = {};        ///< sets of serials; the highest stamps new batches
  Bytes<kSerials> hidden = {};  ///< 1 + the first hidden offset, or 0
};

struct Batch {
  Byte number = 0;  ///< only the checks may use it
  Byte serial = 0;
};

struct Log {
  Byte end = 0;
  std::array<Batch, 4> batches = {};
};

struct Page {
  Byte last = 0;  ///< it covers the lower serials; 0 if there is no page
  Byte end = 0;
  Bytes<kSerials> hidden = {};
};

struct Offsets {
  Byte number = 0;  ///< also the offset that this transaction commits
  Byte time = 0;
  Byte status = kIdle;
};

struct World {
  // The transaction record.
  Byte number = 1;
  Byte status = kIdle;
  Byte parts = 0;

  std::array<Ledger, 2> ledgers = {};
  std::array<Log, 2> logs = {};
  Page page = {};    ///< of log 0
  Byte trimmed = 0;  ///< likewise
  Offsets pending = {};
  Offsets stored = {};
  Byte clock = 0;

  // The clients, and what is in the network.
  Byte sends = 0;
  ByNumber requests = {};  ///< sets of participants
  ByNumber acknowledged = {};
  ByNumber asked = {};  ///< every copy of this EndTxn stays in the network
  ByNumber decided = {};
  std::array<ByNumber, 3> puts = {};  ///< by leader: sets of serials

  Byte owner = 0;  ///< of log 0 in zone 0: leader 0, and then leader 1. Leader 2 has the other log or zone
  std::array<Actor, 3> leaders = {};
  std::array<Actor, 2> finishers = {};
  std::array<Actor, 2> coordinators = {};
  std::array<Actor, 2> copiers = {};
  Actor pager = {};
};

template <class T>
constexpr Byte Narrow(T value) {
  return static_cast<Byte>(value);
}
constexpr Byte Bit(int index) { return Narrow(1 << index); }
constexpr bool Has(Byte set, int index) { return (set & Bit(index)) != 0; }
constexpr Byte Highest(Byte set) { return Narrow(std::bit_width(set) - 1); }
constexpr bool Decided(Byte status) { return status == kCommit || status == kAbort; }
constexpr Byte OpenSerials(const Ledger& ledger) { return ledger.entries[1] | ledger.entries[2]; }

class TransactionModel {
 public:
  explicit TransactionModel(const TransactionSetting& setting) : setting_(setting) {}

  ModelResult Explore(std::size_t max_states, const std::string& until) {
    World first;
    first.leaders[1].phase = Phase::kOff;
    ModelResult result;
    const bool liveness = until.empty() || until == kHangs;
    result.complete = explorer_.Run(first, max_states, until, liveness, [this](const World& world) { Expand(world); });
    if (result.complete && liveness) {
      const std::vector<std::uint32_t> stuck = explorer_.CannotReach([](const World& w) {
        return OpenSerials(w.ledgers[0]) == 0 && OpenSerials(w.ledgers[1]) == 0 && w.pending.status != kOpen;
      });
      if (!stuck.empty()) explorer_.BadAt(kHangs, stuck.front());
    }
    if (result.complete && !committed_) result.bad[kVacuous];
    result.states = explorer_.size();
    for (const auto& [how, state] : explorer_.bad()) {
      for (const std::uint16_t label : explorer_.WayTo(state)) {
        const int number = label & 3;
        const std::string text = texts_[label >> 4];
        result.bad[how].push_back(text + " [actor " + std::to_string((label >> 2) & 3) +
                                  (number != 0 ? ", transaction " + std::to_string(number) : "") + "]");
      }
    }
    return result;
  }

 private:
  bool Flawed(TransactionFlaw flaw) const { return setting_.flaw == flaw; }
  Byte Participants() const { return Narrow((Bit(setting_.logs) - 1) | (setting_.offsets ? Bit(kGroup) : 0)); }
  int LogOf(int leader) const { return leader == 2 && !setting_.zones ? 1 : 0; }
  bool InZoneOf(int leader, int number) const { return !setting_.zones || (leader == 2) == (number == 2); }

  /// Adds the state that `change` makes of the current one.
  template <class Change>
  void Step(const char* text, int actor, int number, Change change) {
    World next = *now_;
    change(next);
    const auto [label, added] = labels_.try_emplace(text, texts_.size());
    if (added) texts_.push_back(text);
    explorer_.Reach(next, static_cast<std::uint16_t>((label->second << 4) + (actor << 2) + (number & 3)));
  }

  /// Whoever is about to write on the record's previous version will fail, and start again.
  void Rewritten(World& w, int part) const {
    for (Actor& finisher : w.finishers) {
      const bool holds = finisher.phase == Phase::kReadLedger || finisher.phase == Phase::kClosing;
      if (holds && finisher.part == part && !Flawed(kCloseWithoutVersion)) finisher = {};
    }
    for (int i = 0; i < 3; ++i) {
      if (w.leaders[i].phase == Phase::kCutting && LogOf(i) == part) w.leaders[i] = {Phase::kClaimed};
    }
  }

  void Expand(const World& world) {
    now_ = &world;
    for (int log = 0; log < setting_.logs; ++log) CheckLog(log);
    if (setting_.offsets) CheckOffsets();
    committed_ |= world.number > setting_.transactions && world.decided[setting_.transactions] == kCommit;

    for (int n = 1; n <= std::min<int>(world.number, setting_.transactions); ++n) ClientSteps(n);
    RecordSteps();
    for (int i = 0; i < setting_.finishers; ++i) FinisherSteps(i);
    for (int i = 0; i < 3; ++i) {
      if (LogOf(i) >= setting_.logs) continue;
      LeaderSteps(i);
      PutSteps(i);
    }
    if (setting_.pages) PageSteps();
    for (int i = 0; i < 2 && setting_.offsets; ++i) {
      CoordinatorSteps(i);
      CopierSteps(i);
    }
  }

  // A client that was fenced does not know it, and goes on.
  void ClientSteps(int n) {
    const World& s = *now_;
    if (s.asked[n] != kIdle) {
      const bool applies = n == s.number ? !Decided(s.status) : Flawed(kStaleEnd) && s.status == kOpen;
      if (applies) Step("EndTxn decides", 0, n, [&](World& w) { w.status = w.decided[w.number] = s.asked[n]; });
      return;
    }
    for (int part = 0; part <= kGroup && s.sends < setting_.sends; ++part) {
      if (!Has(Participants(), part) || Has(s.acknowledged[n] | s.requests[n], part)) continue;
      Step("the client sends to this participant", part, n, [&](World& w) {
        w.requests[n] |= Bit(part);
        ++w.sends;
      });
    }
    const auto ask = [n](Status status) {
      return [n, status](World& w) {
        w.asked[n] = status;
        w.acknowledged[n] = 0;
      };
    };
    Step("the client asks to abort", 0, n, ask(kAbort));
    if (s.acknowledged[n] == Participants()) Step("the client asks to commit", 0, n, ask(kCommit));
  }

  static Byte EntryOf(const World& w, int part, int n) {
    if (part != kGroup) return w.ledgers[part].entries[n];
    return w.pending.status == kOpen && w.pending.number == n ? 1 : 0;
  }

  void RecordSteps() {
    const World& s = *now_;
    if (s.number > setting_.transactions) return;
    if (s.status == kOpen || (s.status == kIdle && setting_.zones)) {
      Step("a timeout or InitProducerId aborts", 0, s.number,
           [](World& w) { w.status = w.decided[w.number] = kAbort; });
    }
    if (!Decided(s.status)) return;
    for (int part = 0; part <= kGroup; ++part) {
      if (!Has(s.parts, part) || (EntryOf(s, part, s.number) != 0 && !Flawed(kEarlyFinish))) continue;
      Step("this participant is seen closed", part, s.number, [&](World& w) { w.parts ^= Bit(part); });
    }
    if (s.parts != 0) return;
    Step("the record becomes idle", 0, s.number, [](World& w) {
      ++w.number;
      w.status = kIdle;
    });
  }

  void Close(World& w, int part, int n, Byte serials, Byte verdict) const {
    if (part == kGroup) {
      if (EntryOf(w, part, n) != 0)
        w.pending = verdict == kCommit ? Offsets{Narrow(n), w.pending.time, kCommit} : Offsets();
    } else {
      Ledger& ledger = w.ledgers[part];
      if (ledger.entries[n] == serials) ledger.entries[n] = 0;
      for (int serial = 0; serial < kSerials; ++serial) {
        if (verdict == kAbort && Has(serials, serial)) ledger.hidden[serial] = 1;
      }
    }
    Rewritten(w, part);
  }

  void FinisherSteps(int i) {
    const World& s = *now_;
    const Actor f = s.finishers[i];
    const auto become = [i](Actor next) { return [i, next](World& w) { w.finishers[i] = next; }; };
    if (f.phase == Phase::kReadLedger) {
      const Byte verdict = s.number == f.number ? s.status : Narrow(Flawed(kNoPresumedAbort) ? kIdle : kAbort);
      const Actor closing{Phase::kClosing, f.number, f.part, f.serials, verdict};
      return Step("a finisher reads the transaction", i, f.number, become(Decided(verdict) ? closing : Actor()));
    }
    if (f.phase == Phase::kClosing) {
      return Step("a finisher closes the entry that it read", i, f.number, [&](World& w) {
        w.finishers[i] = {};
        Close(w, f.part, f.number, f.serials, f.value);
      });
    }
    if (f.phase != Phase::kReady) {
      Step("a finisher stops", i, 0, become({}));
    } else if (Flawed(kTransactionReadFirst)) {
      Step("a finisher reads the transaction", i, 0, become({Phase::kReadTransaction, s.number, 0, 0, s.status}));
    } else if (Decided(s.status)) {
      Step("a finisher learns the decision", i, s.number, become({Phase::kKnowsDecision, s.number, 0, 0, s.status}));
    }
    for (int part = 0; part <= kGroup; ++part) {
      for (int n = 1; n <= setting_.transactions; ++n) {
        if (EntryOf(s, part, n) != 0) EntrySteps(i, part, n);
      }
    }
  }

  void EntrySteps(int i, int part, int n) {
    const Actor f = now_->finishers[i];
    const Byte serials = EntryOf(*now_, part, n);
    if (f.phase == Phase::kReady) {
      Step("a finisher reads an entry", i, n,
           [&](World& w) { w.finishers[i] = {Phase::kReadLedger, Narrow(n), Narrow(part), serials}; });
      return;
    }
    const Byte verdict = n == f.number ? f.value : Narrow(f.phase == Phase::kReadTransaction ? kAbort : kIdle);
    if (!Decided(verdict)) return;
    Step("a finisher closes an entry by what it knows", i, n, [&](World& w) { Close(w, part, n, serials, verdict); });
  }

  /// Takes each request for the participant, and enlists it unless its transaction is over.
  template <class Accept>
  void Enlist(int actor, int part, int n, Accept accept) {
    const World& s = *now_;
    if (!Has(s.requests[n], part)) return;
    const bool current = n == s.number && !Decided(s.status);
    Step(current ? "a request is enlisted" : "a request is refused", actor, n, [&](World& w) {
      w.requests[n] ^= Bit(part);
      if (!current) return;
      w.status = kOpen;
      w.parts |= Bit(part);
      accept(w);
    });
  }

  bool IsOpen(int n) const { return now_->number == n && now_->status == kOpen; }

  static void Acknowledge(World& w, int part, int n) {
    if (w.asked[n] == kIdle) w.acknowledged[n] |= Bit(part);
  }

  void Cut(World& w, int leader, Byte end) const {
    Ledger& ledger = w.ledgers[LogOf(leader)];
    for (int n = 1; n <= setting_.transactions && !Flawed(kNoCut); ++n) {
      if (ledger.entries[n] == 0 || (!InZoneOf(leader, n) && !Flawed(kCutsAllZones))) continue;
      ledger.hidden[Highest(ledger.entries[n])] = Narrow(end + 1);
      ledger.entries[n] |= Bit(ledger.next++);
      Rewritten(w, LogOf(leader));
    }
    w.leaders[leader] = {};
  }

  void LeaderSteps(int i) {
    const World& s = *now_;
    const Actor g = s.leaders[i];
    const int log = LogOf(i);
    const Ledger& ledger = s.ledgers[log];
    const bool alive = i == 2 || s.owner == i;
    const auto become = [i](Actor next) { return [i, next](World& w) { w.leaders[i] = next; }; };
    switch (g.phase) {
      case Phase::kOff:
        if (!setting_.failover) return;
        return Step("a successor claims the log", i, 0, [](World& w) {
          w.owner = 1;
          w.leaders[1] = {Phase::kClaimed};
        });
      case Phase::kClaimed:
        if (!alive && !Flawed(kCutWithoutSession)) return;
        return Step("a leader reads the ledger and the end", i, 0, become({Phase::kCutting, 0, 0, 0, s.logs[log].end}));
      case Phase::kCutting: return Step("a leader cuts", i, 0, [&](World& w) { Cut(w, i, g.value); });
      case Phase::kReady:
        for (int n = 1; n <= setting_.transactions; ++n) {
          if (InZoneOf(i, n) || Flawed(kZoneByConnection)) Enlist(i, log, n, become({Phase::kEnlisted, Narrow(n)}));
        }
        return;
      case Phase::kEnlisted:
        return Step("a leader finds or opens the entry", i, g.number, [&](World& w) {
          Ledger& changed = w.ledgers[log];
          if (changed.entries[g.number] == 0) {
            changed.entries[g.number] = Bit(changed.next++);
            Rewritten(w, log);
          }
          w.leaders[i] = {Phase::kOpened, g.number, 0, changed.entries[g.number]};
        });
      case Phase::kOpened: {
        if (!IsOpen(g.number) && !Flawed(kNoConfirmation)) return Step("a leader refuses", i, g.number, become({}));
        // It is assumed to know the whole log, which hides no violation: without a cut, that can only spare duplicates.
        bool retry = false;
        for (int offset = 0; offset < s.logs[log].end; ++offset) {
          retry |= Has(g.serials, s.logs[log].batches[offset].serial) && !Hidden(log, offset);
        }
        const Actor next{retry ? Phase::kStored : Phase::kStamped, g.number, 0, Bit(Highest(g.serials))};
        return Step(retry ? "a leader recognizes a retry" : "a leader stamps the batch", i, g.number, become(next));
      }
      case Phase::kStamped:
        if (!alive) return;
        return Step("a leader sends the put", i, g.number, [&](World& w) {
          w.puts[i][g.number] |= g.serials;
          w.leaders[i].phase = Phase::kSent;
        });
      case Phase::kSent:
        if (i != 0 || !setting_.lost_answers || ledger.next >= 3) return;
        return Step("a leader gets no response, and recovers", i, g.number, become({Phase::kClaimed}));
      case Phase::kStored:
        if (!alive && !Flawed(kAckWithoutSession)) return;
        return Step("a leader acknowledges", i, g.number, [&](World& w) {
          w.leaders[i] = {};
          Acknowledge(w, log, g.number);
        });
      default: return;
    }
  }

  void PutSteps(int i) {
    for (int n = 1; n <= setting_.transactions; ++n) {
      for (int serial = 0; serial < kSerials; ++serial) {
        if (!Has(now_->puts[i][n], serial)) continue;
        Step("a put lands", i, n, [&](World& w) {
          w.puts[i][n] ^= Bit(serial);
          Log& log = w.logs[LogOf(i)];
          // Without serials, a batch belongs to whichever transaction of its producer is open when it lands.
          const Byte open = Flawed(kNoSerial) ? OpenSerials(w.ledgers[LogOf(i)]) : Byte{0};
          log.batches.at(log.end++) = {Narrow(n), open != 0 ? Highest(open) : Narrow(serial)};
          Actor& g = w.leaders[i];
          if (g.phase == Phase::kSent && g.number == n && g.serials == Bit(serial)) g.phase = Phase::kStored;
        });
      }
    }
  }

  // The page is immutable, and what it takes from the ledger no longer changes, so the pager needs no version.
  void PageSteps() {
    const World& s = *now_;
    const Ledger& ledger = s.ledgers[0];
    if (s.trimmed < s.logs[0].end) Step("the log is trimmed", 0, 0, [](World& w) { ++w.trimmed; });
    const Byte open = Flawed(kPageOfOpenSerials) ? Byte{0} : OpenSerials(ledger);
    const Byte closed = open != 0 ? Narrow(std::countr_zero(open)) : ledger.next;
    const auto shorten = [this](World& w, Byte last) {
      w.ledgers[0].paged = last;
      std::fill_n(w.ledgers[0].hidden.begin(), last, 0);
      Rewritten(w, 0);
    };
    if (s.pager.phase == Phase::kReady && Flawed(kPageEndReadFirst)) {
      Step("the pager reads the end", 0, 0, [](World& w) { w.pager = {Phase::kReadEnd, 0, 0, 0, w.logs[0].end}; });
    } else if ((s.pager.phase == Phase::kReady || s.pager.phase == Phase::kReadEnd) && closed > 0) {
      if (Flawed(kLedgerBeforePage)) Step("the pager shortens the ledger", 0, 0, [&](World& w) { shorten(w, closed); });
      Step("the pager writes the page", 0, 0, [&](World& w) {
        w.page = {closed, w.pager.phase == Phase::kReadEnd ? w.pager.value : w.logs[0].end};
        std::copy_n(ledger.hidden.begin(), closed, w.page.hidden.begin());
        w.pager = {Phase::kWrotePage};
      });
    } else if (s.pager.phase == Phase::kWrotePage) {
      Step("the pager shortens the ledger", 0, 0, [&](World& w) {
        shorten(w, w.page.last);
        w.pager = {Phase::kOff};
      });
    } else if (s.pager.phase == Phase::kOff && s.page.last != 0 && s.trimmed >= s.page.end) {
      Step("the floor rises, and the page is deleted", 0, 0, [&](World& w) {
        if (!Flawed(kNoFloor)) w.ledgers[0].floor = w.page.last;
        w.page = {};
        Rewritten(w, 0);
      });
    }
  }

  // The two coordinators work at the same time, as a deposed one does until it notices.
  void CoordinatorSteps(int i) {
    const World& s = *now_;
    const Actor c = s.coordinators[i];
    if (c.phase == Phase::kReady) {
      for (int n = 1; n <= setting_.transactions; ++n) {
        Enlist(i, kGroup, n, [&](World& w) { w.coordinators[i] = {Phase::kEnlisted, Narrow(n), 0, 0, ++w.clock}; });
      }
    } else if (c.phase == Phase::kEnlisted) {
      const bool free = s.pending.status == kIdle || EntryOf(s, kGroup, c.number) != 0;
      Step(free ? "a coordinator writes the pending offset" : "a coordinator refuses", i, c.number, [&](World& w) {
        w.coordinators[i] = free ? Actor{Phase::kOpened, c.number} : Actor();
        if (!free) return;
        w.pending = {c.number, Flawed(kLateCommitTime) ? ++w.clock : c.value, kOpen};
        Rewritten(w, kGroup);
      });
    } else {
      Step("a coordinator reads the transaction, and responds", i, c.number, [&](World& w) {
        w.coordinators[i] = {};
        if (IsOpen(c.number)) Acknowledge(w, kGroup, c.number);
      });
    }
  }

  void CopierSteps(int i) {
    const World& s = *now_;
    const Actor c = s.copiers[i];
    const auto erase = [c](World& w) {
      if (w.pending.status == kCommit && w.pending.time == c.value) w.pending = {};
    };
    if (c.phase == Phase::kReady && s.pending.status == kCommit) {
      Step("a coordinator reads a committed pending offset", i, s.pending.number,
           [&](World& w) { w.copiers[i] = {Phase::kReadPending, s.pending.number, 0, 0, s.pending.time}; });
    } else if (c.phase == Phase::kReadPending) {
      if (Flawed(kDeleteBeforeCopy)) Step("a coordinator deletes the pending offset", i, c.number, erase);
      Step("a coordinator copies the offset", i, c.number, [&](World& w) {
        if (c.value > w.stored.time || Flawed(kCopyReplacesLater)) w.stored = {c.number, c.value};
        w.copiers[i].phase = Phase::kCopied;
      });
    } else if (c.phase == Phase::kCopied) {
      Step("a coordinator deletes the pending offset", i, c.number, [&](World& w) {
        erase(w);
        w.copiers[i] = {};
      });
    }
  }

  bool Hidden(int log, int offset) const {
    const Ledger& ledger = now_->ledgers[log];
    const Byte serial = now_->logs[log].batches[offset].serial;
    const Byte from = serial < ledger.paged ? now_->page.hidden[serial] : ledger.hidden[serial];
    return serial < ledger.floor || (from != 0 && offset + 1 >= from);
  }

  void CheckLog(int log) {
    const World& s = *now_;
    ByNumber read = {};
    ByNumber kept = {};  // read, trimmed, or behind the last stable offset
    bool stable = true;
    for (int offset = 0; offset < s.logs[log].end; ++offset) {
      const Batch batch = s.logs[log].batches[offset];
      const bool trimmed = log == 0 && offset < s.trimmed;
      stable &= trimmed || !Has(OpenSerials(s.ledgers[log]), batch.serial);
      if (!trimmed && Hidden(log, offset)) continue;
      kept[batch.number] = 1;
      if (stable && !trimmed) ++read[batch.number];
    }
    for (int n = 1; n <= setting_.transactions; ++n) {
      if (read[n] > 0 && (s.decided[n] != kCommit || s.asked[n] != kCommit)) explorer_.Bad(kAbortedRead);
      if (read[n] > 1) explorer_.Bad(kDuplicate);
      if (s.decided[n] == kCommit && s.number > n && kept[n] == 0) explorer_.Bad(kTorn);
    }
  }

  void CheckOffsets() {
    const World& s = *now_;
    if (s.pending.status == kOpen && !Flawed(kFetchIgnoresOpenOffsets)) return;  // UNSTABLE_OFFSET_COMMIT
    const bool overrides = s.pending.status == kCommit && s.pending.time > s.stored.time;
    int last = 0;
    for (int n = 1; n <= setting_.transactions; ++n) last = s.decided[n] == kCommit ? n : last;
    if ((overrides ? s.pending.number : s.stored.number) != last) explorer_.Bad(kWrongOffset);
  }

  const TransactionSetting setting_;
  Explorer<World> explorer_;
  const World* now_ = nullptr;
  bool committed_ = false;
  std::map<const char*, std::size_t> labels_;
  std::vector<const char*> texts_;
};

}  // namespace

const std::vector<TransactionCase>& TransactionCases() {
  static const std::vector<TransactionCase> kCases = {
      {"txn_failover", {.transactions = 1, .failover = true}},
      {"txn_failover_twice", {.sends = 3, .failover = true}, {}, true},
      {"txn_lost_answers", {.transactions = 1, .failover = true, .lost_answers = true}},
      {"txn_two_logs", {.logs = 2, .transactions = 1}},
      {"txn_two_finishers", {.finishers = 2}},
      {"txn_zones", {.failover = true, .zones = true}},
      {"txn_zones_with_retries", {.sends = 3, .failover = true, .lost_answers = true, .zones = true}, {}, true},
      {"txn_pages", {.pages = true}},
      {"txn_pages_and_failover", {.failover = true, .pages = true}, {}, true},
      {"txn_offsets", {.logs = 0, .sends = 3, .offsets = true}},
      {"txn_offsets_and_records", {.sends = 4, .offsets = true}, {}, true},

      {"txn_no_serial", {.failover = true, .flaw = kNoSerial}, kAbortedRead},
      {"txn_no_confirmation", {.transactions = 1, .flaw = kNoConfirmation}, kDuplicate},
      {"txn_no_cut", {.transactions = 1, .failover = true, .flaw = kNoCut}, kDuplicate},
      {"txn_ack_without_session", {.transactions = 1, .failover = true, .flaw = kAckWithoutSession}, kTorn},
      {"txn_cut_without_session",
       {.transactions = 1, .failover = true, .lost_answers = true, .flaw = kCutWithoutSession},
       kTorn},
      {"txn_close_without_version", {.transactions = 1, .finishers = 2, .flaw = kCloseWithoutVersion}, kTorn},
      {"txn_transaction_read_first", {.flaw = kTransactionReadFirst}, kTorn},
      {"txn_early_finish", {.transactions = 1, .flaw = kEarlyFinish}, kTorn},
      {"txn_no_presumed_abort", {.transactions = 1, .flaw = kNoPresumedAbort}, kHangs},
      {"txn_stale_end", {.flaw = kStaleEnd}, kTorn},
      {"txn_cuts_all_zones", {.sends = 1, .failover = true, .zones = true, .flaw = kCutsAllZones}, kTorn},
      {"txn_zone_by_connection", {.transactions = 1, .zones = true, .flaw = kZoneByConnection}, kDuplicate},
      {"txn_page_of_open_serials", {.transactions = 1, .pages = true, .flaw = kPageOfOpenSerials}, kAbortedRead},
      {"txn_ledger_before_page", {.transactions = 1, .pages = true, .flaw = kLedgerBeforePage}, kAbortedRead},
      {"txn_page_end_read_first", {.transactions = 1, .pages = true, .flaw = kPageEndReadFirst}, kTorn},
      {"txn_no_floor", {.transactions = 1, .pages = true, .flaw = kNoFloor}, kAbortedRead},
      {"txn_fetch_ignores_open_offsets", {.logs = 0, .offsets = true, .flaw = kFetchIgnoresOpenOffsets}, kWrongOffset},
      {"txn_delete_before_copy", {.logs = 0, .offsets = true, .flaw = kDeleteBeforeCopy}, kWrongOffset},
      {"txn_copy_replaces_later", {.logs = 0, .offsets = true, .flaw = kCopyReplacesLater}, kWrongOffset},
      {"txn_late_commit_time",
       {.logs = 0, .sends = 3, .finishers = 2, .offsets = true, .flaw = kLateCommitTime},
       kWrongOffset,
       true},
  };
  return kCases;
}

ModelResult ExploreTransactions(const TransactionCase& explored, std::size_t max_states) {
  return TransactionModel(explored.setting).Explore(max_states, std::string(explored.breaks));
}

}  // namespace lakestream::models
