#include "api/shared_runtime.h"

#include <unistd.h>

#include <map>
#include <utility>

#include "base/mutex.h"
#include "log/deployment/store_url.h"

namespace lakestream::api {
namespace {

struct RuntimeRegistry {
  Mutex mutex;
  /// By process ID too, because a forked child inherits the entries but not their threads.
  std::map<std::pair<pid_t, std::string>, std::weak_ptr<SharedRuntime>> runtimes LS_GUARDED_BY(mutex);
};

}  // namespace

std::shared_ptr<SharedRuntime> RuntimeForStore(const std::string& metadata_url, int engine_threads) {
  ThreadRuntimeOptions options;
  options.executor_threads = engine_threads;
  const Result<StoreUrl> url = StoreUrl::Parse(metadata_url);
  if (!url.ok() || (url->directory().empty() && !url->in_bucket())) return std::make_shared<SharedRuntime>(options);
  const std::pair key(getpid(), url->in_bucket() ? url->Location() : ResolveLinks(*url).path);

  // Never destroyed: a catalog may be opened while static objects are being destroyed.
  static auto* const registry = new RuntimeRegistry;
  const MutexLock lock(registry->mutex);
  std::erase_if(registry->runtimes, [](const auto& entry) { return entry.second.expired(); });
  std::shared_ptr<SharedRuntime> runtime = registry->runtimes[key].lock();
  if (!runtime) {
    runtime = std::make_shared<SharedRuntime>(options);
    registry->runtimes[key] = runtime;
  }
  return runtime;
}

}  // namespace lakestream::api
