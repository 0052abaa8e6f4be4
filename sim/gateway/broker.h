#pragma once

#include "server/testing/simulated_gateway.h"

namespace lakestream::sim {

class Process;
struct Plan;

/// The gateway of one life of a process, on that process's view of the stores.
class Broker final : public SimulatedGateway {
 public:
  Broker(Process& process, const Plan& plan);

  Process& process() const { return process_; }

 private:
  Process& process_;
};

}  // namespace lakestream::sim
