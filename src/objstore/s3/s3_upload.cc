#include "objstore/s3/s3_upload.h"

#include <algorithm>
#include <deque>
#include <list>
#include <utility>

#include "base/try.h"
#include "objstore/chain_crc32c.h"
#include "objstore/lost_upload.h"
#include "objstore/s3/s3_error.h"
#include "objstore/s3/s3_leftovers.h"
#include "objstore/s3/s3_object.h"
#include "objstore/s3/s3_read.h"
#include "objstore/s3/s3_xml.h"

namespace lakestream::s3 {
namespace {

constexpr std::size_t kMaxUploadParts = 10'000;

MultipartChecksum Weaker(MultipartChecksum checksum) {
  return checksum == MultipartChecksum::kFullObject ? MultipartChecksum::kParts : MultipartChecksum::kNone;
}

class S3Upload final : public ObjectUpload {
 public:
  S3Upload(S3Client& client, std::string key, PutMode mode, std::size_t max_put_bytes)
      : client_(client), key_(std::move(key)), mode_(mode), max_put_bytes_(max_put_bytes) {}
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
    if (size_ <= max_put_bytes_) {
      BufferChain bytes;
      for (const Buffer& part : buffered_) bytes.Append(part);
      LS_CO_TRY(co_await PutObject(client_, std::move(context), key_, std::move(bytes), mode_));
    } else {
      sealed_ = true;
      if (completion_sent_ && !completed_) LS_CO_TRY(co_await LookForOwnObject(context));
      if (!completed_) {
        LS_CO_TRY(co_await SendParts(context, Block::kUntilDone));
        LS_CO_TRY(co_await CompleteMultipart(context));
      }
      if (unconfirmed_parts_) {
        const Status verified = co_await ReadBack(std::move(context));
        if (!verified.ok()) co_return completed_ ? verified.As(StatusCode::kIndeterminate) : verified;
      }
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
    std::string md5;             ///< raw; computed only when it is needed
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
    LS_CO_TRY(lost_);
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
        if (checksum_ == MultipartChecksum::kNone && part.md5.empty()) {
          part.md5 = co_await client_.Md5Of(part.request.body);
          AddMd5Header(part.request.headers, part.md5);
        }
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
        const bool done = co_await ConfirmPart(*part, response);
        part = done ? pending_.erase(part) : std::next(part);
        continue;
      }
      Status error = FailureOf(response);
      if (error.ok()) error = client_.WithLocation(Unavailable("response to UploadPart has no ETag"), key_);
      if (response.credentials_renewed) error = error.As(StatusCode::kUnavailable);
      if (first_error.ok()) first_error = error;
      ++part;
    }
    co_return lost_.ok() ? first_error : lost_;
  }

  /// Returns false if the part has to be sent again.
  Task<bool> ConfirmPart(PendingPart& part, const S3Response& response) {
    const std::string crc32c = parts_[part.index].crc32c;
    if (!crc32c.empty() && FieldValue(response.headers, kCrc32cHeader) == crc32c) co_return true;
    if (part.md5.empty()) part.md5 = co_await client_.Md5Of(part.request.body);
    if (EtagIsMd5(response.headers, part.md5)) co_return true;
    if (!part.md5.empty() && !part.request.headers.contains(kMd5Header)) {
      AddMd5Header(part.request.headers, part.md5);
      co_return false;
    }
    // A part cannot be read before the upload is complete.
    unconfirmed_parts_ = true;
    co_return true;
  }

  /// The status of a request to an existing upload. Notes failures that end the upload.
  Status FailureOf(const S3Response& response) {
    const bool refused =
        checksum_ != MultipartChecksum::kNone && MayRefuseChecksum(response.http_status, response.error_code);
    if (refused) client_.traits().multipart_checksum = Weaker(checksum_);
    // After this conflict, S3 requires a new upload of all parts.
    const bool conflict = response.error_code == "ConditionalRequestConflict";
    if (!refused && !conflict && response.error_code != "NoSuchUpload") return response.status;
    lost_ = LostUpload(response.status);
    return response.status.code() == StatusCode::kIndeterminate ? response.status : lost_;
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
    const std::uint32_t crc32c = ChainCrc32c(request.body);
    crc32c_ = Crc32cCombine(crc32c_, crc32c, request.body.size());
    if (checksum_ != MultipartChecksum::kNone) {
      part.crc32c = EncodeCrc32c(crc32c);
      request.headers[kCrc32cHeader] = part.crc32c;
    }
    pending_.push_back({parts_.size() - 1, std::move(request), std::nullopt, std::string()});
  }

  S3Request CreateRequest() const {
    S3Request request("POST", "s3:PutObject", key_);
    request.query["uploads"] = "";
    request.headers[kUploadMetadata] = token_;
    if (checksum_ != MultipartChecksum::kNone) request.headers["x-amz-checksum-algorithm"] = "CRC32C";
    // The default for CRC-32C is a checksum of the parts' checksums, which a reader cannot verify.
    if (checksum_ == MultipartChecksum::kFullObject) request.headers["x-amz-checksum-type"] = "FULL_OBJECT";
    client_.AddEncryptionHeaders(request.headers);
    return request;
  }

  /// Asks for the strongest checksum that the server accepts. Cloudflare R2 has CRC-32C only for parts.
  Task<Status> CreateMultipart(OpContext context) {
    ServerTraits& traits = client_.traits();
    token_ = client_.runtime().random.Uuid();
    const bool enabled = client_.url().checksums && !traits.ignores_crc32c;
    const MultipartChecksum wanted = enabled ? traits.multipart_checksum.load() : MultipartChecksum::kNone;
    checksum_ = wanted;
    S3Response response = co_await client_.Send(context, CreateRequest());
    while (checksum_ != MultipartChecksum::kNone && MayRefuseChecksum(response.http_status, response.error_code)) {
      checksum_ = Weaker(checksum_);
      response = co_await client_.Send(context, CreateRequest());
    }
    LS_CO_TRY(response.status);
    const Result<std::string> id = ParseUploadId(response.body.text());
    if (!id.ok()) co_return client_.WithLocation(id.status(), key_);
    if (checksum_ != wanted) traits.multipart_checksum = checksum_;
    upload_id_ = *id;
    co_return OkStatus();
  }

  Task<Status> CompleteMultipart(OpContext context) {
    S3Request request("POST", "s3:PutObject", key_);
    request.query["uploadId"] = upload_id_;
    request.body = BufferChain(Buffer(MakeCompleteRequest(parts_)));
    if (checksum_ == MultipartChecksum::kFullObject) {
      request.headers = {{kCrc32cHeader, EncodeCrc32c(crc32c_)},
                         {"x-amz-checksum-type", "FULL_OBJECT"},
                         {"x-amz-mp-object-size", std::to_string(size_)}};
    }
    completion_sent_ = true;
    const S3Response response = co_await SendCreation(client_, std::move(context), std::move(request), mode_);
    if (!response.status.ok()) co_return FailureOf(response);
    // The 200 is sent before the outcome is known, so only the result document confirms it.
    const Status result = ParseCompleteResult(response.body.text());
    completed_ = result.ok();
    co_return result.ok() ? result : client_.WithLocation(result.As(StatusCode::kIndeterminate), key_);
  }

  /// Finds out whether an earlier completion took effect although it reported a failure.
  Task<Status> LookForOwnObject(OpContext context) {
    const Result<Fields> headers = co_await ObjectHeaders(client_, std::move(context), key_);
    if (headers.ok()) {
      completed_ = FieldValue(*headers, kUploadMetadata) == token_ &&
                   ParseUnsigned(FieldValue(*headers, "content-length")) == size_;
    }
    // Without s3:ListBucket a missing object is reported as denied.
    const StatusCode code = headers.status().code();
    co_return code == StatusCode::kNotFound || code == StatusCode::kPermissionDenied ? OkStatus() : headers.status();
  }

  /// Compares the completed object with what was sent, and deletes it if it differs. Resumes after an error.
  Task<Status> ReadBack(OpContext context) {
    while (read_back_bytes_ < size_) {
      const ByteRange range = {read_back_bytes_, kUploadPartBytes};
      LS_CO_ASSIGN(const Buffer bytes, co_await GetObject(client_, context, key_, range));
      if (bytes.empty()) break;
      read_back_crc32c_ = Crc32c(bytes.span(), read_back_crc32c_);
      read_back_bytes_ += bytes.size();
    }
    if (read_back_bytes_ == size_ && read_back_crc32c_ == crc32c_) co_return OkStatus();
    LS_CO_TRY(co_await DeleteObjects(client_, std::move(context), std::vector<std::string>(1, key_)));
    completed_ = false;
    lost_ = LostUpload(client_.WithLocation(Unavailable("server stored other bytes than were sent"), key_));
    co_return lost_;
  }

  S3Client& client_;
  const std::string key_;
  const PutMode mode_;
  const std::size_t max_put_bytes_;
  MultipartChecksum checksum_ = MultipartChecksum::kNone;
  std::string token_;      // in the user metadata, where it tells this upload's object from any other
  std::string upload_id_;  // empty until the multipart upload has been created, and after it has ended
  std::deque<Buffer> buffered_;
  std::size_t buffered_bytes_ = 0;
  std::list<PendingPart> pending_;
  std::vector<CompletedPart> parts_;
  std::uint64_t size_ = 0;
  std::uint32_t crc32c_ = 0;  // of the parts cut so far
  std::uint64_t read_back_bytes_ = 0;
  std::uint32_t read_back_crc32c_ = 0;
  Status deferred_error_;
  Status lost_;                     // why the upload can never complete
  bool unconfirmed_parts_ = false;  // a response proved nothing about a part's bytes
  bool completion_sent_ = false;
  bool completed_ = false;
  bool sealed_ = false;  // the last, short part may have been cut
  bool ended_ = false;
};

}  // namespace

std::unique_ptr<ObjectUpload> MakeUpload(S3Client& client, std::string key, PutMode mode, std::size_t max_put_bytes) {
  return std::make_unique<S3Upload>(client, std::move(key), mode, max_put_bytes);
}

}  // namespace lakestream::s3
