#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

namespace lakestream {

/// What a caller can do next. For a call that changes something, every code except kIndeterminate means
/// that the change was definitely not made; kIndeterminate alone means that it may have been made.
enum class StatusCode : std::uint8_t {
  kOk,
  kNotFound,
  kAlreadyExists,
  kPreconditionFailed,  ///< a version or a condition did not hold: read again, then decide
  kFenced,              ///< the log is being deleted, or this holder was shut out: stop
  kUnavailable,         ///< not done; the same call may succeed later
  kIndeterminate,       ///< may have happened, now or later
  kCorrupt,             ///< stored bytes break their format
  kInvalidArgument,
  kResourceExhausted,  ///< a limit, a full disk, a full queue
  kCancelled,
  kDeadlineExceeded,
  kUnimplemented,
  kInternal,
  kPermissionDenied,  ///< credentials are missing, invalid or lack a permission; retrying does not help
};

/// Tells apart errors that share a code. Later releases may add reasons.
enum class StatusReason : std::uint8_t {
  kNone,
  kThrottled,          ///< a store asks its clients to slow down; see Status::retry_after
  kShardUnresponsive,  ///< the log's metadata shard was slow or down; other logs may be readable
  kDiskFull,           ///< only the reserve is left, which is kept for freeing space
  kUploadLost,         ///< the store no longer has an upload's parts, so it must be started again
  kSlowListing,        ///< a listing needs too many requests
};

/// The code's name as it stands in messages, for example "not_found".
std::string_view StatusCodeName(StatusCode code);

/// The outcome of a call. A message is a fixed lower-case sentence followed by key=value pairs; it never
/// holds a secret. Cheap to copy; an ok status allocates nothing. Thread safety: as a value.
class [[nodiscard]] Status {
 public:
  Status() = default;
  Status(StatusCode code, std::string message);

  bool ok() const { return rep_ == nullptr; }
  StatusCode code() const { return rep_ ? rep_->code : StatusCode::kOk; }
  /// The sentence and its pairs; empty for ok.
  std::string_view message() const { return rep_ ? std::string_view(rep_->message) : std::string_view(); }
  StatusReason reason() const { return rep_ ? rep_->reason : StatusReason::kNone; }
  /// How long the store asks its clients to wait; zero if it named no delay.
  std::chrono::milliseconds retry_after() const { return rep_ ? rep_->retry_after : std::chrono::milliseconds(0); }
  /// "ok", or "code: message".
  std::string ToString() const;

  /// This status with " key=value" appended to the message (values with spaces or quotes are quoted, and
  /// control characters escaped: a message is one line, and no terminal obeys it).
  /// An ok status stays ok.
  Status With(std::string_view key, std::string_view value) const;
  template <std::integral I>
  Status With(std::string_view key, I value) const {
    return With(key, std::string_view(std::to_string(value)));
  }
  /// This status with the same message and another code. Requires: neither is ok.
  Status As(StatusCode code) const;
  /// This status with a reason, which With and As keep. An ok status stays ok.
  Status Because(StatusReason reason, std::chrono::milliseconds retry_after = std::chrono::milliseconds(0)) const;

 private:
  struct Rep {
    StatusCode code;
    std::string message;
    StatusReason reason = StatusReason::kNone;
    std::chrono::milliseconds retry_after{0};
  };
  explicit Status(Rep rep);

  std::shared_ptr<const Rep> rep_;
};

inline Status OkStatus() { return Status(); }
Status NotFound(std::string_view message);
Status AlreadyExists(std::string_view message);
Status PreconditionFailed(std::string_view message);
Status Fenced(std::string_view message);
Status Unavailable(std::string_view message);
Status Indeterminate(std::string_view message);
Status Corrupt(std::string_view message);
Status InvalidArgument(std::string_view message);
Status ResourceExhausted(std::string_view message);
Status Cancelled(std::string_view message);
Status DeadlineExceeded(std::string_view message);
Status Unimplemented(std::string_view message);
Status Internal(std::string_view message);
Status PermissionDenied(std::string_view message);

namespace internal {
[[noreturn]] void DieBadResultAccess(const Status& status);
}  // namespace internal

/// A value, or the status that says why there is none. Never holds an ok status.
template <class T>
class [[nodiscard]] Result {
  static_assert(!std::same_as<T, Status>, "a Result of a Status says the same thing twice");

 public:
  Result(T value) : value_(std::move(value)), ok_(true) {}
  Result(Status status) : status_(std::move(status)), ok_(false) {
    if (status_.ok()) internal::DieBadResultAccess(status_);
  }
  Result(const Result& other)
    requires std::is_copy_constructible_v<T>
  {
    Construct(other);
  }
  Result(Result&& other) noexcept(std::is_nothrow_move_constructible_v<T>) { Construct(std::move(other)); }
  Result& operator=(const Result& other)
    requires std::is_copy_constructible_v<T> && std::is_copy_assignable_v<T>
  {
    if (ok_ && other.ok_) {
      value_ = other.value_;
    } else {
      Replace(Result(other));
    }
    return *this;
  }
  Result& operator=(Result&& other) noexcept(
      std::is_nothrow_move_constructible_v<T>&& std::is_nothrow_move_assignable_v<T>)
    requires std::is_move_assignable_v<T>
  {
    if (ok_ && other.ok_) {
      value_ = std::move(other.value_);
    } else if (this != &other) {
      Replace(std::move(other));
    }
    return *this;
  }
  ~Result() { Destroy(); }

  bool ok() const { return ok_; }
  Status status() const { return ok_ ? Status() : status_; }

  /// Requires: ok(). Anything else ends the process with the status in the message.
  T& value() & {
    Check();
    return value_;
  }
  const T& value() const& {
    Check();
    return value_;
  }
  T&& value() && {
    Check();
    return std::move(value_);
  }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

 private:
  void Check() const {
    if (!ok_) internal::DieBadResultAccess(status_);
  }
  template <class Other>
  void Construct(Other&& other) {
    ok_ = other.ok_;
    if (ok_) {
      ::new (const_cast<void*>(static_cast<const void*>(std::addressof(value_)))) T(static_cast<Other&&>(other).value_);
    } else {
      ::new (&status_) Status(static_cast<Other&&>(other).status_);
    }
  }
  void Destroy() {
    if (ok_) {
      value_.~T();
    } else {
      status_.~Status();
    }
  }
  // A move that throws ends the process, as nothing would be left to destroy.
  void Replace(Result&& other) noexcept {
    Destroy();
    Construct(std::move(other));
  }

  // With std::variant, code that passes many results takes a third longer to compile.
  union {
    Status status_;
    T value_;
  };
  bool ok_;
};

}  // namespace lakestream
