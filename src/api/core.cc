#include "api/core.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "api/location.h"
#include "api/result_state.h"
#include "api/shared_runtime.h"
#include "base/invariant.h"
#include "base/logging.h"
#include "base/try.h"
#include "log/deployment/deployment.h"
#include "log/upkeep/upkeep.h"
#include "runtime/gate.h"
#include "runtime/semaphore.h"
#include "runtime/wait.h"
#include "topic/cleaning/key_cleaner.h"

namespace lakestream::api {
namespace {

// Longer than a PUT and an index put may take together.
constexpr std::chrono::seconds kCloseTimeout(90);
constexpr std::chrono::seconds kMinStopTimeout(5);
constexpr int kMaxEngineThreads = 64;

Status CheckOpenOptions(const OpenOptions& options) {
  if (options.threads < 1 || options.threads > kMaxEngineThreads) {
    return InvalidArgument("threads must be between 1 and 64").With("threads", options.threads);
  }
  const MaintenanceOptions& maintenance = options.maintenance;
  if (options.read_only && (options.create_if_missing || maintenance.enabled)) {
    return InvalidArgument("read_only cannot be combined with create_if_missing or maintenance");
  }
  if (maintenance.compaction_interval.count() <= 0 || maintenance.retention_interval.count() <= 0 ||
      (maintenance.gc_interval && maintenance.gc_interval->count() <= 0)) {
    return InvalidArgument("maintenance intervals must be positive");
  }
  return OkStatus();
}

Task<void> RunMaintenance(Upkeep* upkeep, OpContext context, Status* outcome) {
  *outcome = co_await upkeep->Run(std::move(context));
  if (!outcome->ok()) LogMessage(LogLevel::kError, "maintenance stopped", *outcome);
}

}  // namespace

struct Core::Engine {
  Engine(Runtime& r, Deployment& d)
      : runtime(r), deployment(d), gate(r), attached_predicates(r, kMaxConcurrentPredicates) {}

  std::shared_ptr<SharedRuntime> owned_runtime;  ///< these two are null if the engine is attached
  std::unique_ptr<Deployment> owned_deployment;
  Runtime& runtime;
  Deployment& deployment;
  std::optional<Upkeep> upkeep;
  Status maintenance_outcome;
  Gate gate;
  AsyncSemaphore attached_predicates;

  AsyncSemaphore& predicates() { return owned_runtime ? owned_runtime->predicates : attached_predicates; }
};

Result<std::shared_ptr<Core>> Core::Open(const std::string& location, const OpenOptions& options) {
  LS_TRY(CheckOpenOptions(options));
  if (location.empty() || location.find('\0') != std::string::npos) {
    return InvalidArgument("location must be the path of a folder or of a .toml file, or a bucket URL");
  }
  LS_ASSIGN(DeploymentOptions located, LocateDeployment(location));
  located.create = options.create_if_missing;
  located.require_registered_logs = true;
  located.read_only = located.read_only || options.read_only;
  if (!located.writer.staging.enabled) located.writer.staging.enabled = options.staging;
  std::shared_ptr<SharedRuntime> shared = RuntimeForStore(located.metadata_url, options.threads);
  Runtime& runtime = shared->threads.runtime();
  LS_ASSIGN(std::unique_ptr<Deployment> deployment, Wait(Deployment::Open(runtime, std::move(located))));
  auto engine = std::make_unique<Engine>(runtime, *deployment);
  engine->owned_runtime = std::move(shared);
  engine->owned_deployment = std::move(deployment);
  return std::make_shared<Core>(std::move(engine), options);
}

Result<std::shared_ptr<Core>> Core::Attach(Runtime& runtime, Deployment& deployment, const OpenOptions& options) {
  LS_TRY(CheckOpenOptions(options));
  return std::make_shared<Core>(std::make_unique<Engine>(runtime, deployment), options);
}

Core::Core(std::unique_ptr<Engine> engine, const OpenOptions& options)
    : engine_(std::move(engine)),
      read_only_(options.read_only || deployment().options().read_only),
      block_when_full_(options.block_when_full),
      max_entry_bytes_(deployment().options().writer.max_entry_bytes),
      takeover_delay_(read_only_
                          ? std::chrono::milliseconds(0)
                          : std::chrono::ceil<std::chrono::milliseconds>(deployment().writer().takeover_delay())),
      scope_(std::make_shared<Scope>(nullptr, "catalog")),
      callbacks_(std::make_shared<CallbackQueue>(options.callback_executor)) {
  const MaintenanceOptions& maintenance = options.maintenance;
  if (!maintenance.enabled || read_only_) return;
  UpkeepOptions intervals;
  intervals.resume_after_fence = true;
  intervals.compact_every = ClampTimeout(maintenance.compaction_interval);
  intervals.retain_every = ClampTimeout(maintenance.retention_interval);
  if (maintenance.gc_interval) intervals.collect_every = ClampTimeout(*maintenance.gc_interval);
  engine_->upkeep.emplace(runtime(), deployment(), intervals, MakeKeyCleaner(runtime(), deployment()));
  Spawn(RunMaintenance(&*engine_->upkeep, OpContext().WithCancel(scope_->closing()), &engine_->maintenance_outcome));
}

Core::~Core() { LS_INVARIANT(!engine_, "a catalog is closed before its core is destroyed"); }

Runtime& Core::runtime() const { return engine_->runtime; }
Deployment& Core::deployment() const { return engine_->deployment; }
Upkeep* Core::maintenance() const { return engine_->upkeep ? &*engine_->upkeep : nullptr; }

Status Core::CheckWritable() const { return read_only_ ? PermissionDenied("catalog is read-only") : OkStatus(); }

void Core::Spawn(Task<void> task) {
  const bool spawned = engine_->gate.Spawn(std::move(task));
  LS_INVARIANT(spawned, "tasks are spawned only from inside the catalog's scope");
}

Task<Status> Core::RunUserCode(OpContext context, std::function<void()> code) {
  LS_CO_TRY(co_await engine_->predicates().Acquire(std::move(context), 1));
  Task<Status> run = RunBlocking(runtime(), [&code] {
    code();
    return OkStatus();
  });
  const Status status = co_await run;
  engine_->predicates().Release(1);
  co_return status;
}

Status Core::Close() {
  Status status;
  {
    const MutexLock lock(close_mutex_);
    if (engine_) status = StopEngine();
  }
  // Outside the lock, because a callback may call Close too.
  callbacks_->Shutdown();
  return status;
}

Status Core::StopEngine() {
  Deployment* const owned = engine_->owned_deployment.get();
  const OpContext context = OpContext().WithDeadline(runtime().Now() + kCloseTimeout);
  scope_->Close();
  // The writer goes first because only its Stop can end appends at a deadline.
  Status status = owned != nullptr ? Wait(owned->writer().Stop(context)) : OkStatus();

  const auto idle = std::make_shared<Completion>(callbacks_);
  scope_->WhenIdle([idle] { idle->Signal(); });
  if (!idle->WaitFor(std::chrono::ceil<std::chrono::milliseconds>(context.deadline - runtime().Now()))) {
    abort_.request_stop();
    idle->Wait();
  }
  Wait(engine_->gate.Close());
  engine_->upkeep.reset();
  if (status.ok()) status = engine_->maintenance_outcome;

  const MonotonicTime deadline = std::max<MonotonicTime>(context.deadline, runtime().Now() + kMinStopTimeout);
  const Status stopped = owned != nullptr ? Wait(owned->Stop(OpContext().WithDeadline(deadline))) : OkStatus();
  if (stopped.ok()) {
    engine_.reset();
    return status;
  }
  // Threads may be stuck in a store, and joining them would hang. Keep the engine allocated for them.
  [[maybe_unused]] const Engine* const abandoned = engine_.release();
  return stopped;
}

}  // namespace lakestream::api
