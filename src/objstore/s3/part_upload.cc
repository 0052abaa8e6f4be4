#include "objstore/s3/part_upload.h"

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "objstore/chain_crc32c.h"
#include "objstore/lost_upload.h"
#include "objstore/s3/s3_checksum.h"

namespace lakestream::s3 {
namespace {

constexpr std::size_t kMaxUploadParts = 10'000;

}  // namespace

Task<Status> PartUpload::Append(OpContext context, BufferChain bytes) {
  LS_CO_TRY(CheckOpen(context));
  if (sealed_) co_return InvalidArgument("cannot append after Complete has been attempted").With("key", key_);
  if (size_ + bytes.size() > kMaxUploadParts * kUploadPartBytes) {
    co_return ResourceExhausted("upload exceeds 10,000 parts of 8 MiB").With("key", key_);
  }
  LS_CO_TRY(co_await SendParts(context, Block::kUntilRoom));
  for (const Buffer& part : bytes.parts()) buffered_.push_back(part);
  buffered_bytes_ += bytes.size();
  size_ += bytes.size();
  // The bytes are taken now, so an error has to wait for the next call.
  deferred_error_ = co_await SendParts(std::move(context), Block::kNever);
  co_return OkStatus();
}

Task<Status> PartUpload::Complete(OpContext context) {
  LS_CO_TRY(CheckOpen(context));
  if (size_ <= max_put_bytes_) {
    LS_CO_TRY(co_await client_.Put(std::move(context), key_, Buffered(), mode_));
  } else {
    sealed_ = true;
    if (completion_sent_ && !completed_) LS_CO_TRY(co_await LookForOwnObject(context));
    if (!completed_) {
      LS_CO_TRY(co_await SendParts(context, Block::kUntilDone));
      completion_sent_ = true;
      LS_CO_TRY(co_await Commit(context));
      completed_ = true;
    }
    const Status verified = co_await Verify(std::move(context));
    if (!verified.ok()) co_return completed_ ? verified.As(StatusCode::kIndeterminate) : verified;
  }
  token_.clear();
  End();
  co_return OkStatus();
}

Task<Status> PartUpload::Abort(OpContext context) {
  LS_CO_TRY(context.Check(client_.runtime().Now()));
  End();
  if (token_.empty()) co_return OkStatus();
  LS_CO_TRY(co_await Discard(std::move(context)));
  token_.clear();
  co_return OkStatus();
}

Status PartUpload::Lose(const Status& cause) {
  lost_ = LostUpload(cause);
  return cause.code() == StatusCode::kIndeterminate ? cause : lost_;
}

Task<Status> PartUpload::DeleteDamagedObject(OpContext context) {
  LS_CO_TRY(co_await client_.Delete(std::move(context), std::vector<std::string>(1, key_)));
  completed_ = false;
  co_return Lose(client_.WithLocation(Unavailable("server stored other bytes than were sent"), key_));
}

BufferChain PartUpload::Buffered() const {
  BufferChain bytes;
  for (const Buffer& part : buffered_) bytes.Append(part);
  return bytes;
}

Status PartUpload::CheckOpen(const OpContext& context) const {
  LS_TRY(context.Check(client_.runtime().Now()));
  return ended_ ? InvalidArgument("upload has ended").With("key", key_) : OkStatus();
}

void PartUpload::CancelParts() {
  for (const Part& part : pending_) {
    if (part.call) client_.Cancel(*part.call);
  }
}

void PartUpload::End() {
  ended_ = true;
  CancelParts();
  pending_.clear();
  buffered_.clear();
}

// Keeps some bytes back until Complete, so that an upload of exactly one part stays a single PUT.
bool PartUpload::HasPartToCut() const {
  return buffered_bytes_ > (sealed_ && order_ == Order::kConcurrent ? 0 : kUploadPartBytes);
}

void PartUpload::CutPart() {
  BucketRequest request("PUT", "", key_);
  while (!buffered_.empty() && request.body.size() < kUploadPartBytes) {
    Buffer& front = buffered_.front();
    const std::size_t count = std::min(front.size(), kUploadPartBytes - request.body.size());
    request.body.Append(front.Slice(0, count));
    front = front.Slice(count, front.size() - count);
    if (front.empty()) buffered_.pop_front();
  }
  buffered_bytes_ -= request.body.size();
  const std::uint32_t crc32c = ChainCrc32c(request.body);
  crc32c_ = Crc32cCombine(crc32c_, crc32c, request.body.size());
  pending_.push_back({part_count_++, crc32c, std::move(request), std::nullopt, std::string()});
}

Task<Status> PartUpload::SendParts(OpContext context, Block block) {
  LS_CO_TRY(lost_);
  const Status deferred = std::exchange(deferred_error_, OkStatus());
  // These two belonged to the context of the earlier call.
  if (deferred.code() != StatusCode::kCancelled && deferred.code() != StatusCode::kDeadlineExceeded) {
    LS_CO_TRY(deferred);
  }
  if (token_.empty() && (sealed_ || HasPartToCut())) {
    const std::string token = client_.runtime().random.Uuid();
    LS_CO_TRY(co_await Create(context, token));
    token_ = token;
  }
  while (true) {
    LS_CO_TRY(co_await CollectFinishedParts(context));
    // The limit holds back the caller. Once it has nothing more to append, waiting would save no memory.
    const std::size_t limit = order_ == Order::kSequential ? 1 : kMaxPartsInFlight * (sealed_ ? 2 : 1);
    while (HasPartToCut() && pending_.size() < limit) CutPart();
    for (Part& part : pending_) {
      if (part.call) continue;
      LS_CO_TRY(co_await PreparePart(part));
      LS_CO_ASSIGN(part.call, co_await client_.Start(context, part.request));
    }
    const bool wait = block == Block::kUntilDone ? !pending_.empty() : block == Block::kUntilRoom && HasPartToCut();
    if (!wait) co_return OkStatus();
    LS_CO_TRY(co_await WaitForAnyPart(context));
  }
}

// A slow part is not sent again. The first request could still arrive and replace the part during Complete, which
// MinIO then fails with InvalidPart.
Task<Status> PartUpload::WaitForAnyPart(OpContext context) {
  // Waits in short steps, so that one slow part does not leave the other connections idle.
  const OpContext step = context.WithDeadline(client_.runtime().Now() + std::chrono::milliseconds(10));
  const Status waited = co_await pending_.front().call->response.Ready(step);
  co_return waited.ok() ? waited : context.Check(client_.runtime().Now());
}

Task<Status> PartUpload::CollectFinishedParts(OpContext context) {
  Status first_error;
  for (auto part = pending_.begin(); part != pending_.end();) {
    if (!part->call || !part->call->response.IsSet()) {
      ++part;
      continue;
    }
    const BucketCall call = *std::exchange(part->call, std::nullopt);
    const BucketResponse response = co_await client_.Finish(context, part->request, call);
    const Result<bool> done = co_await ConfirmPart(*part, response);
    if (first_error.ok() && !done.ok()) {
      first_error = response.credentials_renewed ? done.status().As(StatusCode::kUnavailable) : done.status();
    }
    part = done.ok() && *done ? pending_.erase(part) : std::next(part);
  }
  co_return lost_.ok() ? first_error : lost_;
}

Task<Status> PartUpload::LookForOwnObject(OpContext context) {
  const Result<http::Fields> headers = co_await client_.ObjectHeaders(std::move(context), key_);
  if (headers.ok()) {
    completed_ = http::FieldValue(*headers, kUploadMetadata) == token_ &&
                 ParseNumber<std::uint64_t>(http::FieldValue(*headers, "content-length")) == size_;
  }
  // Without the permission to list, a missing object is reported as denied.
  const StatusCode code = headers.status().code();
  co_return code == StatusCode::kNotFound || code == StatusCode::kPermissionDenied ? OkStatus() : headers.status();
}

}  // namespace lakestream::s3
