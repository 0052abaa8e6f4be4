#include "server/transactions/rules.h"

#include <algorithm>

#include "base/invariant.h"
#include "server/cluster/zone.h"

namespace lakestream::server::txn {
namespace {

using Action = Ruling::Action;

// No client gets the epoch above it, which is left for a timeout.
constexpr std::int16_t kLastClientEpoch = INT16_MAX - 1;

Ruling Refuse(ErrorCode error) { return {Action::kAnswer, error}; }

// A client that outlived a restore may be in a transaction whose first half is gone.
bool Usable(const TransactionRecord& record, const Moment& moment) {
  return record.exists() && record.restore == moment.restore;
}

ErrorCode CheckProducer(const TransactionRecord& record, const Moment& moment, ProducerEpoch producer) {
  if (!Usable(record, moment) || producer.id < 0) return ErrorCode::kInvalidProducerIdMapping;
  if (producer == record.producer) return ErrorCode::kNone;
  const bool known = producer.id == record.producer.id || producer.id == record.retired_id;
  return known ? ErrorCode::kProducerFenced : ErrorCode::kInvalidProducerIdMapping;
}

bool IsRetry(const TransactionRecord& record, const Moment& moment, ProducerEpoch producer) {
  return Usable(record, moment) && producer.id >= 0 && producer == record.previous;
}

void RaiseEpoch(TransactionRecord& record, std::optional<std::int64_t> new_id) {
  record.previous = record.producer;
  if (new_id) {
    record.retired_id = record.producer.id;
    record.producer = {*new_id, 0};
  } else if (record.producer.epoch < INT16_MAX) {
    ++record.producer.epoch;
  }
}

Ruling Decide(TransactionRecord& record, TransactionOutcome outcome) {
  LS_INVARIANT(record.state != TransactionState::kEnding, "a decision is final");
  if (record.state == TransactionState::kOpen) record.state = TransactionState::kEnding;
  record.outcome = outcome;
  return {Action::kWrite};
}

}  // namespace

Ruling Init(TransactionRecord& record, const Moment& moment, const InitParams& params) {
  if (record.state == TransactionState::kEnding) return {Action::kFinishFirst};
  if (IsRetry(record, moment, params.expected)) return {};
  const bool usable = Usable(record, moment);
  const bool continues = usable && params.expected.id >= 0;
  if (continues && params.expected != record.producer) return Refuse(ErrorCode::kProducerFenced);
  const bool renew =
      !usable || record.producer.epoch >= kLastClientEpoch || ZoneOfProducer(record.producer.id) != params.zone;
  if (renew && !params.new_id) return {Action::kNeedId};
  if (!record.exists()) {
    record.id = params.id;
    record.user = params.user;
    record.number = params.first_number;
  }
  RaiseEpoch(record, renew ? params.new_id : std::nullopt);
  if (!continues) record.previous = ProducerEpoch();
  record.restore = moment.restore;
  record.timeout_ms = params.timeout_ms;
  return Decide(record,
                record.state == TransactionState::kOpen ? TransactionOutcome::kAbort : TransactionOutcome::kNone);
}

Ruling Enlist(TransactionRecord& record, const Moment& moment, const EnlistParams& params) {
  if (const ErrorCode error = CheckProducer(record, moment, params.producer); error != ErrorCode::kNone) {
    return Refuse(error);
  }
  const auto has_log = [&record](LogId log) { return std::ranges::binary_search(record.logs, log); };
  const bool has_group = !params.group || std::ranges::binary_search(record.groups, *params.group);
  if (record.state == TransactionState::kOpen && has_group && std::ranges::all_of(params.logs, has_log)) return {};
  if (!params.add) return Refuse(ErrorCode::kInvalidTxnState);
  if (record.state == TransactionState::kEnding) return {Action::kFinishFirst};
  if (record.state == TransactionState::kIdle) {
    record.state = TransactionState::kOpen;
    record.outcome = TransactionOutcome::kNone;
    record.previous = ProducerEpoch();
    record.started_ms = moment.now_ms;
  }
  record.logs.insert(record.logs.end(), params.logs.begin(), params.logs.end());
  std::ranges::sort(record.logs);
  record.logs.erase(std::unique(record.logs.begin(), record.logs.end()), record.logs.end());
  if (!has_group) record.groups.insert(std::ranges::lower_bound(record.groups, *params.group), *params.group);
  if (record.logs.size() > kMaxLogs || record.groups.size() > kMaxGroups) return Refuse(ErrorCode::kPolicyViolation);
  return {Action::kWrite};
}

Ruling End(TransactionRecord& record, const Moment& moment, const EndParams& params) {
  const TransactionOutcome wanted = params.commit ? TransactionOutcome::kCommit : TransactionOutcome::kAbort;
  if (IsRetry(record, moment, params.producer) && record.outcome == wanted) return {};
  if (const ErrorCode error = CheckProducer(record, moment, params.producer); error != ErrorCode::kNone) {
    return Refuse(error);
  }
  const bool open = record.state == TransactionState::kOpen;
  if (!params.raise_epoch) {
    if (!open) return record.outcome == wanted ? Ruling() : Refuse(ErrorCode::kInvalidTxnState);
    if (params.vouched_number != record.number) return Refuse(ErrorCode::kCoordinatorLoadInProgress);
    return Decide(record, wanted);
  }
  if (record.state == TransactionState::kEnding) return {Action::kFinishFirst};
  // A client aborts without knowing whether its first request has opened the transaction.
  if (!open && params.commit) return Refuse(ErrorCode::kInvalidTxnState);
  const bool renew = record.producer.epoch >= kLastClientEpoch;
  if (renew && !params.new_id) return {Action::kNeedId};
  RaiseEpoch(record, renew ? params.new_id : std::nullopt);
  return Decide(record, wanted);
}

Ruling Expire(TransactionRecord& record, const Moment& moment, std::int64_t number, bool force) {
  if (record.state != TransactionState::kOpen || record.number != number) return {};
  if (!force && Usable(record, moment) && moment.now_ms <= record.deadline_ms()) return {};
  RaiseEpoch(record, std::nullopt);
  if (record.producer.epoch > kLastClientEpoch) record.previous = ProducerEpoch();
  return Decide(record, TransactionOutcome::kAbort);
}

void MakeIdle(TransactionRecord& record, std::int64_t now_ms) {
  LS_INVARIANT(record.state == TransactionState::kEnding, "only a decided transaction becomes idle");
  record.state = TransactionState::kIdle;
  ++record.number;
  record.changed_ms = now_ms;
  record.logs.clear();
  record.groups.clear();
}

// A transaction becomes idle only after its entries are closed, so an entry that is left was never used.
TransactionOutcome OutcomeOf(const TransactionRecord& record, std::int64_t number) {
  if (record.number != number || record.state == TransactionState::kIdle) return TransactionOutcome::kAbort;
  return record.outcome;
}

}  // namespace lakestream::server::txn
