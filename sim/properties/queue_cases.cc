#include "sim/testing/made_history.h"

namespace lakestream::sim::queue_cases {
namespace {

using enum ShareEvent::Kind;

template <std::size_t asked_after>
MadeHistory DeliveredTwice() {
  MadeHistory h;
  h.evidence.kafka.share_events = {{kDelivered, 0, 0, 0}, {kConfirmed, 0, 0}, {kDelivered, 0, 0, asked_after}};
  return h;
}

/// Offsets 0 and 1 are committed.
template <std::int64_t delivered, ShareEvent::Kind outcome>
MadeHistory OneDelivery() {
  MadeHistory h;
  h.evidence.kafka.final_records = {{0, 0, 7, 0}, {0, 1, 7, 1}};
  h.evidence.kafka.share_events = {{kDelivered, 0, delivered}, {outcome, 0, delivered}};
  return h;
}

const PropertyCaseRegistration kRegistered[] = {
    PropertyCaseRegistration({"confirmed_records_stay_away", DeliveredTwice<1>, DeliveredTwice<2>}),
    PropertyCaseRegistration({"queues_lose_nothing", OneDelivery<1, kAccepting>, OneDelivery<0, kAccepting>}),
    PropertyCaseRegistration({"queues_lose_nothing", OneDelivery<1, kDeadLetter>, OneDelivery<1, kConfirmed>}),
    PropertyCaseRegistration({"queues_lose_nothing", OneDelivery<1, kAccepting>, OneDelivery<2, kAccepting>}),
};

}  // namespace
}  // namespace lakestream::sim::queue_cases
