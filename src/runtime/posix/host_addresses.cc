#include "runtime/posix/host_addresses.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <map>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "runtime/posix/quiet_thread.h"

namespace lakestream {
namespace {

using LookupClock = std::chrono::steady_clock;

constexpr Duration kLookupPatience = std::chrono::milliseconds(100);
constexpr Duration kOldAddressAge = std::chrono::seconds(30);
constexpr std::size_t kMaxHostNames = 256;
constexpr std::size_t kMaxAddressesPerHost = 16;

HostAddresses::Answer ResolveHost(const std::string& host, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* found = nullptr;
  HostAddresses::Answer answer;
  if (const int error = getaddrinfo(host.c_str(), nullptr, &hints, &found); error != 0) {
    answer.error = gai_strerror(error);
    return answer;
  }
  std::vector<std::string>& addresses = answer.addresses;
  for (const addrinfo* each = found; each != nullptr && addresses.size() < kMaxAddressesPerHost; each = each->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), NI_MAXHOST, nullptr, 0, NI_NUMERICHOST) != 0)
      continue;
    if (std::ranges::count(addresses, std::string(text.data())) == 0) addresses.emplace_back(text.data());
  }
  freeaddrinfo(found);
  return answer;
}

}  // namespace

struct HostAddresses::State {
  struct Entry {
    Answer answer;
    std::optional<LookupClock::time_point> began;
    std::optional<LookupClock::time_point> succeeded;
  };

  void LookUp(const std::string& host) {
    Answer found = ResolveHost(host, 0);
    const MutexLock lock(mutex);
    Entry& entry = entries[host];
    if (found.addresses.empty()) {
      found.addresses = std::move(entry.answer.addresses);
    } else {
      entry.succeeded = LookupClock::now();
    }
    entry.answer = std::move(found);
    finished.notify_all();
  }

  Mutex mutex;
  std::condition_variable finished;
  std::map<std::string, Entry> entries LS_GUARDED_BY(mutex);
};

HostAddresses::HostAddresses(Duration refresh_interval)
    : refresh_interval_(refresh_interval), state_(std::make_shared<State>()) {}

HostAddresses::Answer HostAddresses::Find(const std::string& host) {
  State& state = *state_;
  MutexLock lock(state.mutex);
  if (!state.entries.contains(host)) {
    if (Answer numeric = ResolveHost(host, AI_NUMERICHOST); !numeric.addresses.empty()) return numeric;
    if (state.entries.size() >= kMaxHostNames) return {{}, false, "too many host names"};
  }
  State::Entry& entry = state.entries[host];
  const LookupClock::time_point now = LookupClock::now();
  if (!entry.answer.pending && (!entry.began || now - *entry.began >= refresh_interval_)) {
    entry.began = now;
    entry.answer.pending = true;
    StartQuietThread([shared = state_, host] { shared->LookUp(host); }).detach();
  }
  if (!entry.succeeded || now - *entry.succeeded >= kOldAddressAge) {
    const LookupClock::time_point until = *entry.began + kLookupPatience;
    state.finished.wait_until(lock.native(), until, [&entry] { return !entry.answer.pending; });
  }
  return entry.answer;
}

}  // namespace lakestream
