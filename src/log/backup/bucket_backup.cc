#include "log/backup/bucket_backup.h"

#include <filesystem>
#include <fstream>
#include <functional>
#include <utility>

#include "base/try.h"
#include "log/backup/manifest.h"

namespace lakestream {
namespace {

constexpr std::uint64_t kBackupChunkBytes = std::uint64_t{8} << 20;
constexpr Duration kBackupAbortTimeout = std::chrono::seconds(2);

Task<Status> SendChunks(Runtime& runtime, OpContext context, std::string path, ObjectUpload& upload) {
  std::ifstream file(path, std::ios::binary);
  const std::function<std::string()> read = [&file] {
    std::string chunk(kBackupChunkBytes, '\0');
    file.read(chunk.data(), std::ssize(chunk));
    chunk.resize(static_cast<std::size_t>(file.gcount()));
    return chunk;
  };
  while (file) {
    std::string chunk = co_await RunBlocking(runtime, read);
    const BufferChain bytes{Buffer(std::move(chunk))};
    LS_CO_TRY(co_await upload.Append(context, bytes));
  }
  if (!file.eof()) co_return Unavailable("cannot read the temporary copy").With("path", path);
  co_return co_await upload.Complete(context);
}

}  // namespace

Task<Status> DownloadFile(Runtime& runtime, OpContext context, ObjectStore& store, std::string key, std::string path) {
  LS_CO_ASSIGN(const ObjectInfo info, co_await store.Head(context, key));
  std::ofstream file(path, std::ios::binary);
  for (ByteRange range{0, kBackupChunkBytes}; range.offset < info.size; range.offset += kBackupChunkBytes) {
    LS_CO_ASSIGN(const Buffer chunk, co_await store.Get(context, key, range));
    const std::function<bool()> write = [&] {
      return file.write(chunk.text().data(), std::ssize(chunk)).flush().good();
    };
    const bool written = co_await RunBlocking(runtime, write);
    if (!written) co_return ResourceExhausted("cannot write the temporary copy").With("path", path);
  }
  co_return OkStatus();
}

Task<Status> UploadFile(Runtime& runtime, OpContext context, ObjectStore& store, std::string key, std::string path) {
  LS_CO_ASSIGN(const std::unique_ptr<ObjectUpload> upload, co_await store.StartUpload(context, key, PutMode::kCreate));
  Status sent = co_await SendChunks(runtime, context, path, *upload);
  // Also after a cancellation: garbage collection does not look for parts outside the roots.
  if (!sent.ok()) (void)co_await upload->Abort(OpContext().WithDeadline(runtime.Now() + kBackupAbortTimeout));
  co_return sent;
}

Task<Result<std::unique_ptr<Root>>> OpenEmptyBackupPrefix(Runtime& runtime, OpContext context, std::string url,
                                                          RemoteOptions options) {
  LS_CO_ASSIGN(const StoreUrl parsed, StoreUrl::Parse(url));
  LS_CO_ASSIGN(std::unique_ptr<Root> prefix, co_await Root::Open(runtime, parsed, options, false));
  LS_CO_ASSIGN(const ListPage page, co_await prefix->unguarded().List(context, "", "", 1));
  if (!page.objects.empty()) {
    co_return AlreadyExists("the destination already exists; choose a new prefix").With("path", parsed.Location());
  }
  // Garbage collection treats what it finds in a root as its own.
  LS_CO_TRY(co_await prefix->CheckNotNested(context, ""));
  co_return prefix;
}

Task<Status> UploadBackup(Runtime& runtime, OpContext context, std::string folder, Root& prefix) {
  const std::array<std::string_view, 3> names = {kBackupMetadataFile, kBackupConfigFile, kBackupManifestFile};
  for (const std::string_view name : names) {
    const std::string key(name);
    const std::string path = std::filesystem::path(folder) / key;
    std::error_code error;
    if (name == kBackupConfigFile && !std::filesystem::exists(path, error)) continue;
    LS_CO_TRY(co_await UploadFile(runtime, context, prefix.unguarded(), key, path));
  }
  co_return OkStatus();
}

Task<Status> DownloadBackup(Runtime& runtime, OpContext context, std::string url, RemoteOptions options,
                            std::string folder) {
  LS_CO_ASSIGN(const StoreUrl parsed, StoreUrl::Parse(url));
  LS_CO_ASSIGN(const std::unique_ptr<Root> prefix, co_await Root::Open(runtime, parsed, options, false));
  const std::array<std::string_view, 2> names = {kBackupManifestFile, kBackupMetadataFile};
  for (const std::string_view name : names) {
    const std::string key(name);
    const std::string path = std::filesystem::path(folder) / key;
    const Status fetched = co_await DownloadFile(runtime, context, prefix->unguarded(), key, path);
    if (fetched.code() == StatusCode::kNotFound) {
      co_return NotFound("there is no backup here").With("path", parsed.Location());
    }
    LS_CO_TRY(fetched);
  }
  co_return OkStatus();
}

}  // namespace lakestream
