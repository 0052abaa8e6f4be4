#include "objstore/s3/s3_upload.h"

#include <algorithm>
#include <deque>
#include <list>
#include <utility>

#include "base/try.h"
#include "objstore/chain_crc32c.h"
#include "objstore/s3/s3_object.h"
#include "objstore/s3/s3_xml.h"

namespace lakestream::s3 {
namespace {

constexpr std::size_t kMaxUploadParts = 10'000;

Task<Status> AbortUpload(S3Client& client, OpContext context, std::string key, std::string upload_id) {
  S3Request request("DELETE", "s3:AbortMultipartUpload", std::move(key));
  request.query["uploadId"] = std::move(upload_id);
  const S3Response response = co_await client.Send(std::move(context), std::move(request));
  co_return response.error_code == "NoSuchUpload" ? OkStatus() : response.status;
}

class S3Upload final : public ObjectUpload {
 public:
  S3Upload(S3Client& client, std::string key, PutMode mode) : client_(client), key_(std::move(key)), mode_(mode) {}
  ~S3Upload() override { CancelParts(); }

  Task<Status> Append(OpContext context, BufferChain bytes) override {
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

  Task<Status> Complete(OpContext context) override {
    LS_CO_TRY(CheckOpen(context));
    if (size_ <= kUploadPartBytes) {
      BufferChain bytes;
      for (const Buffer& part : buffered_) bytes.Append(part);
      LS_CO_TRY(co_await PutObject(client_, std::move(context), key_, std::move(bytes), mode_));
    } else {
      sealed_ = true;
      LS_CO_TRY(co_await SendParts(context, Block::kUntilDone));
      LS_CO_TRY(co_await CompleteMultipart(std::move(context)));
    }
    upload_id_.clear();
    End();
    co_return OkStatus();
  }

  Task<Status> Abort(OpContext context) override {
    LS_CO_TRY(context.Check(client_.runtime().Now()));
    End();
    if (upload_id_.empty()) co_return OkStatus();
    LS_CO_TRY(co_await AbortUpload(client_, std::move(context), key_, upload_id_));
    upload_id_.clear();
    co_return OkStatus();
  }

 private:
  enum class Block { kNever, kUntilRoom, kUntilDone };

  /// A part that the server has not confirmed.
  struct PendingPart {
    std::size_t index = 0;
    S3Request request;
    std::optional<S3Call> call;  ///< empty before it is sent, and after a failure
  };

  Status CheckOpen(const OpContext& context) const {
    LS_TRY(context.Check(client_.runtime().Now()));
    return ended_ ? InvalidArgument("upload has ended").With("key", key_) : OkStatus();
  }

  void CancelParts() {
    for (const PendingPart& part : pending_) {
      if (part.call) client_.Cancel(*part.call);
    }
  }

  void End() {
    ended_ = true;
    CancelParts();
    pending_.clear();
    buffered_.clear();
  }

  /// Keeps some bytes back until Complete, so that an upload of exactly one part stays a single PUT.
  bool HasPartToCut() const { return buffered_bytes_ > (sealed_ ? 0 : kUploadPartBytes); }

  Task<Status> SendParts(OpContext context, Block block) {
    const Status deferred = std::exchange(deferred_error_, OkStatus());
    // These two belonged to the context of the earlier call.
    if (deferred.code() != StatusCode::kCancelled && deferred.code() != StatusCode::kDeadlineExceeded) {
      LS_CO_TRY(deferred);
    }
    if (HasPartToCut() && upload_id_.empty()) LS_CO_TRY(co_await CreateMultipart(context));
    while (true) {
      LS_CO_TRY(co_await CollectFinishedParts(context));
      // The limit holds back the caller. Once it has nothing more to append, waiting would save no memory.
      const std::size_t limit = sealed_ ? 2 * kMaxPartsInFlight : kMaxPartsInFlight;
      while (HasPartToCut() && pending_.size() < limit) CutPart();
      for (PendingPart& part : pending_) {
        if (part.call) continue;
        LS_CO_ASSIGN(part.call, co_await client_.Start(context, part.request));
      }
      const bool wait = block == Block::kUntilDone ? !pending_.empty() : block == Block::kUntilRoom && HasPartToCut();
      if (!wait) co_return OkStatus();
      LS_CO_TRY(co_await WaitForAnyPart(context));
    }
  }

  /// A slow part is not sent again. The first request could still arrive and replace the part during Complete, which
  /// MinIO then fails with InvalidPart.
  Task<Status> WaitForAnyPart(OpContext context) {
    // Waits in short steps, so that one slow part does not leave the other connections idle.
    const OpContext step = context.WithDeadline(client_.runtime().Now() + std::chrono::milliseconds(10));
    const Status waited = co_await pending_.front().call->response.Ready(step);
    co_return waited.ok() ? waited : context.Check(client_.runtime().Now());
  }

  Task<Status> CollectFinishedParts(OpContext context) {
    Status first_error;
    for (auto part = pending_.begin(); part != pending_.end();) {
      if (!part->call || !part->call->response.IsSet()) {
        ++part;
        continue;
      }
      const S3Call call = *std::exchange(part->call, std::nullopt);
      const S3Response response = co_await client_.Finish(context, part->request, call);
      const std::string etag = FieldValue(response.headers, "etag");
      if (response.status.ok() && !etag.empty()) {
        parts_[part->index].etag = etag;
        part = pending_.erase(part);
        continue;
      }
      Status error = response.status;
      if (error.ok()) error = client_.WithLocation(Unavailable("response to UploadPart has no ETag"), key_);
      if (response.credentials_renewed) error = error.As(StatusCode::kUnavailable);
      if (first_error.ok()) first_error = error;
      ++part;
    }
    co_return first_error;
  }

  void CutPart() {
    S3Request request("PUT", "s3:PutObject", key_);
    while (!buffered_.empty() && request.body.size() < kUploadPartBytes) {
      Buffer& front = buffered_.front();
      const std::size_t count = std::min(front.size(), kUploadPartBytes - request.body.size());
      request.body.Append(front.Slice(0, count));
      front = front.Slice(count, front.size() - count);
      if (front.empty()) buffered_.pop_front();
    }
    buffered_bytes_ -= request.body.size();
    CompletedPart& part = parts_.emplace_back();
    request.query = {{"partNumber", std::to_string(parts_.size())}, {"uploadId", upload_id_}};
    if (client_.url().checksums) {
      const std::uint32_t crc32c = ChainCrc32c(request.body);
      crc32c_ = Crc32cCombine(crc32c_, crc32c, request.body.size());
      part.crc32c = EncodeCrc32c(crc32c);
      request.headers[kCrc32cHeader] = part.crc32c;
    }
    pending_.push_back({parts_.size() - 1, std::move(request), std::nullopt});
  }

  Task<Status> CreateMultipart(OpContext context) {
    S3Request request("POST", "s3:PutObject", key_);
    request.query["uploads"] = "";
    if (client_.url().checksums) {
      // The default for CRC-32C is a checksum of the parts' checksums, which a reader cannot verify.
      request.headers = {{"x-amz-checksum-algorithm", "CRC32C"}, {"x-amz-checksum-type", "FULL_OBJECT"}};
    }
    client_.AddEncryptionHeaders(request.headers);
    const S3Response response = co_await client_.Send(std::move(context), std::move(request));
    LS_CO_TRY(response.status);
    const Result<std::string> id = ParseUploadId(response.body.text());
    if (!id.ok()) co_return client_.WithLocation(id.status().As(StatusCode::kUnavailable), key_);
    upload_id_ = *id;
    co_return OkStatus();
  }

  Task<Status> CompleteMultipart(OpContext context) {
    S3Request request("POST", "s3:PutObject", key_);
    request.query["uploadId"] = upload_id_;
    request.body = BufferChain(Buffer(MakeCompleteRequest(parts_)));
    if (client_.url().checksums) {
      request.headers = {{kCrc32cHeader, EncodeCrc32c(crc32c_)},
                         {"x-amz-checksum-type", "FULL_OBJECT"},
                         {"x-amz-mp-object-size", std::to_string(size_)}};
    }
    const S3Response response = co_await SendCreation(client_, std::move(context), std::move(request), mode_);
    LS_CO_TRY(response.status);
    // The 200 is sent before the outcome is known, so only the result document confirms it.
    const Status result = ParseCompleteResult(response.body.text());
    co_return result.ok() ? result : client_.WithLocation(result.As(StatusCode::kIndeterminate), key_);
  }

  S3Client& client_;
  const std::string key_;
  const PutMode mode_;
  std::string upload_id_;  // empty until the multipart upload has been created, and after it has ended
  std::deque<Buffer> buffered_;
  std::size_t buffered_bytes_ = 0;
  std::list<PendingPart> pending_;
  std::vector<CompletedPart> parts_;
  std::uint64_t size_ = 0;
  std::uint32_t crc32c_ = 0;  // of the parts cut so far
  Status deferred_error_;
  bool sealed_ = false;  // the last, short part may have been cut
  bool ended_ = false;
};

/// Adds the upload to `removed`, unless it no longer exists.
Task<Status> RemoveUpload(S3Client& client, OpContext context, OpenUpload upload, ObjectLeftovers& removed) {
  S3Request request("GET", "s3:ListMultipartUploadParts", upload.key);
  request.query["uploadId"] = upload.id;
  std::uint64_t bytes = 0;
  for (std::size_t pages = 0; pages < kMaxUploadParts; ++pages) {
    const S3Response response = co_await client.Send(context, request);
    if (response.error_code == "NoSuchUpload") co_return OkStatus();
    // The size is only reported, so failing to get it does not prevent the abort.
    const Result<PartListing> listing = ParsePartListing(response.body.text());
    if (!response.status.ok() || !listing.ok()) break;
    bytes += listing->bytes;
    if (listing->next_marker.empty()) break;
    request.query["part-number-marker"] = listing->next_marker;
  }
  LS_CO_TRY(co_await AbortUpload(client, std::move(context), upload.key, upload.id));
  ++removed.uploads;
  removed.bytes += static_cast<std::int64_t>(std::min<std::uint64_t>(bytes, std::uint64_t{1} << 46));
  co_return OkStatus();
}

}  // namespace

std::unique_ptr<ObjectUpload> MakeUpload(S3Client& client, std::string key, PutMode mode) {
  return std::make_unique<S3Upload>(client, std::move(key), mode);
}

Task<Result<ObjectLeftovers>> AbortOldUploads(S3Client& client, OpContext context, WallTime before) {
  S3Request request("GET", "s3:ListBucketMultipartUploads", "");
  request.query = {{"uploads", ""}, {"encoding-type", "url"}};
  if (!client.key_prefix().empty()) request.query["prefix"] = client.key_prefix();
  ObjectLeftovers removed;
  while (true) {
    const S3Response response = co_await client.Send(context, request);
    LS_CO_TRY(response.status);
    const Result<UploadListing> listing = ParseUploadListing(response.body.text());
    if (!listing.ok()) co_return client.WithLocation(listing.status(), "");
    // MinIO takes the prefix for a whole key, and so finds nothing under it.
    const bool minio = FieldValue(response.headers, "server") == "MinIO";
    if (minio && listing->uploads.empty() && request.query.erase("prefix") > 0) continue;
    for (const OpenUpload& upload : listing->uploads) {
      if (!upload.key.starts_with(client.key_prefix()) || !upload.initiated) continue;
      // The time may have been rounded down to a second.
      if (*upload.initiated + std::chrono::seconds(1) > before) continue;
      LS_CO_TRY(co_await RemoveUpload(client, context, upload, removed));
    }
    if (listing->next_key_marker.empty()) co_return removed;
    const Fields previous = request.query;
    request.query["key-marker"] = listing->next_key_marker;
    request.query["upload-id-marker"] = listing->next_id_marker;
    if (request.query == previous) co_return client.WithLocation(Corrupt("server repeated an upload marker"), "");
  }
}

}  // namespace lakestream::s3
