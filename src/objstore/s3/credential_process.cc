#include "objstore/s3/credential_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>

#include <array>
#include <chrono>

#include "base/try.h"
#include "runtime/posix/posix.h"

namespace lakestream::s3 {
namespace {

constexpr std::size_t kMaxProcessOutputBytes = std::size_t{1} << 20;
constexpr int kProcessPollMillis = 20;

/// Starts the command as the leader of a new process group, so that its children can be killed with it.
Result<pid_t> SpawnShell(std::string command, int output) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  // LMDB opens its data file without O_CLOEXEC.
  posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  for (const int signal : {SIGPIPE, SIGTTIN, SIGTTOU}) sigaddset(&signals, signal);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);

  std::string shell = "/bin/sh";
  std::string flag = "-c";
  const std::array<char*, 4> arguments = {shell.data(), flag.data(), command.data(), nullptr};
  pid_t child = 0;
  const int error = posix_spawn(&child, shell.c_str(), &actions, &attributes, arguments.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return ErrnoStatus(error, "cannot start credential_process", shell);
  return child;
}

/// Appends what is available within one poll interval. Closes `input` at the end of the stream.
void ReadAvailable(UniqueFd& input, std::string& output) {
  pollfd readable = {input.get(), POLLIN, 0};
  if (::poll(&readable, 1, kProcessPollMillis) <= 0) return;
  std::array<char, 8192> chunk{};
  const ssize_t count = Uninterrupted([&] { return ::read(input.get(), chunk.data(), chunk.size()); });
  if (count > 0) {
    output.append(chunk.data(), static_cast<std::size_t>(count));
  } else {
    input = UniqueFd();
  }
}

/// The kernel stops a background process group when one of its members reads the terminal or changes its modes.
bool WaitsForTerminal(pid_t child) {
  siginfo_t info{};
  if (::waitid(P_PID, static_cast<id_t>(child), &info, WSTOPPED | WNOHANG) != 0 || info.si_pid == 0) return false;
  return info.si_status == SIGTTIN || info.si_status == SIGTTOU;
}

}  // namespace

Result<std::string> RunCredentialProcess(const std::string& command, Duration timeout, const std::stop_token& cancel) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return ErrnoStatus(errno, "cannot start credential_process", "pipe");
  UniqueFd input(ends[0]);
  UniqueFd child_output(ends[1]);
  LS_ASSIGN(const pid_t child, SpawnShell(command, child_output.get()));
  child_output = UniqueFd();

  const auto deadline = std::chrono::steady_clock::now() + timeout;
  std::string output;
  int status = 0;
  Status failure;
  // waitpid fails if the application ignores SIGCHLD; the output then decides alone.
  while (input.valid() || ::waitpid(child, &status, WNOHANG) == 0) {
    if (cancel.stop_requested()) {
      failure = Cancelled("credential_process was cancelled");
    } else if (std::chrono::steady_clock::now() > deadline) {
      failure = PermissionDenied("credential_process timed out").With("timeout", FormatDuration(timeout));
    } else if (WaitsForTerminal(child)) {
      failure = PermissionDenied(
          "credential_process cannot prompt on the terminal; run its command once by hand so that it caches a session, "
          "or put the credentials in the environment with \"aws configure export-credentials --format env\"");
    } else if (output.size() > kMaxProcessOutputBytes) {
      failure = PermissionDenied("credential_process printed more than 1 MiB");
    }
    if (!failure.ok()) {
      ::kill(-child, SIGKILL);
      Uninterrupted([&] { return ::waitpid(child, &status, 0); });
      return failure;
    }
    ReadAvailable(input, output);
  }
  if (status == 0) return output;
  return PermissionDenied("credential_process failed; run the command by hand to see why")
      .With("exit_status", WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

}  // namespace lakestream::s3
