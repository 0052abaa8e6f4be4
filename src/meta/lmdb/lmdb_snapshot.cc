#include "meta/lmdb/lmdb_snapshot.h"

#include <fcntl.h>
#include <lmdb.h>

#include <algorithm>
#include <filesystem>
#include <limits>
#include <thread>
#include <utility>

#include "base/try.h"
#include "meta/lmdb/lmdb_environment.h"
#include "meta/lmdb/lmdb_txn.h"
#include "meta/lmdb/store_check.h"
#include "runtime/posix/directories.h"
#include "runtime/posix/posix.h"

namespace lakestream {
namespace {

constexpr std::size_t kCopyTransactionBytes = std::size_t{16} << 20;
constexpr std::size_t kCopyRecordOverhead = 32;

Status CheckLmdb(int rc) { return rc == 0 ? OkStatus() : LmdbError(rc, "the metadata cannot be copied"); }

/// An environment with at most one transaction.
class RawStore {
 public:
  RawStore() = default;
  RawStore(const RawStore&) = delete;
  RawStore& operator=(const RawStore&) = delete;
  ~RawStore() {
    if (txn_ != nullptr) mdb_txn_abort(txn_);
    if (env_ != nullptr) mdb_env_close(env_);
  }

  Status Open(const std::string& path, unsigned flags) {
    LS_TRY(CheckLmdb(mdb_env_create(&env_)));
    // LMDB raises this to the size in use.
    mdb_env_set_mapsize(env_, std::size_t{1} << 20);
    return CheckLmdb(mdb_env_open(env_, path.c_str(), flags, 0640)).With("path", path);
  }
  Status Begin(unsigned flags) {
    LS_TRY(CheckLmdb(mdb_txn_begin(env_, nullptr, flags, &txn_)));
    MDB_dbi main = 0;
    return CheckLmdb(mdb_dbi_open(txn_, nullptr, 0, &main));  // sets the comparison function
  }
  Status Commit() { return CheckLmdb(mdb_txn_commit(std::exchange(txn_, nullptr))); }

  MDB_env* env() const { return env_; }
  LmdbTxn txn() const { return LmdbTxn(txn_); }

 private:
  MDB_env* env_ = nullptr;
  MDB_txn* txn_ = nullptr;
};

class RawCopyReader final : public LmdbCopyReader {
 public:
  Status Open(const std::string& file) {
    // Without locks the transaction belongs to no thread.
    LS_TRY(copy_.Open(file, MDB_RDONLY | MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOTLS));
    LS_TRY(copy_.Begin(MDB_RDONLY));
    LS_TRY(CheckStore(copy_.txn(), [] { return OkStatus(); }).status());
    LS_ASSIGN(const StoreCounters counters, LoadCounters(copy_.txn()));
    LS_ASSIGN(state_.position, LoadPosition(copy_.txn()));
    state_.next_version = counters.next_version;
    state_.last_created_ms = counters.last_created_ms;
    rc_ = cursor_.emplace(copy_.txn()).First(&found_);
    return OkStatus();
  }

  const LmdbUpdate& state() const override { return state_; }

  Result<bool> Read(std::size_t bytes, const RecordSink& sink) override {
    std::size_t read = 0;
    for (; rc_ == 0 && read < bytes; rc_ = cursor_->Next(&found_)) {
      // The store's own keys come last.
      if (static_cast<std::uint8_t>(found_.key[0]) == kMaxLmdbShards) break;
      if (found_.key[0] != 0) return Unimplemented("a store with several shards cannot be copied to another kind");
      LS_ASSIGN(const StoredRecord record, DecodeRecord(found_.key, found_.value));
      if (record.session != 0) continue;
      LS_TRY(sink({PlainKey(found_.key), record.value, record.version, record.created_ms}));
      read += found_.key.size() + found_.value.size();
    }
    if (rc_ != MDB_NOTFOUND) LS_TRY(CheckLmdb(rc_));
    return read > 0;
  }

 private:
  RawStore copy_;
  LmdbUpdate state_;
  std::optional<LmdbCursor> cursor_;
  LmdbTxn::Found found_;
  int rc_ = 0;
};

Result<StoreHeader> LoadHeader(const LmdbTxn& txn) {
  std::string_view bytes;
  const int rc = txn.Get(StoreHeaderKey(), &bytes);
  if (rc == MDB_NOTFOUND) return Corrupt("the metadata store has lost its header");
  LS_TRY(CheckLmdb(rc));
  return DecodeStoreHeader(bytes);
}

/// Overwrites the header in place, and returns false if there was no need. A transaction would advance the file beyond
/// the transaction number in the lock file, by which LMDB chooses its root page.
Result<bool> RaiseLayout(const std::string& file) {
  RawStore copy;
  LS_TRY(copy.Open(file, MDB_NOSUBDIR | MDB_NOLOCK | MDB_WRITEMAP));
  LS_TRY(copy.Begin(MDB_RDONLY));
  std::string_view stored;
  LS_TRY(CheckLmdb(copy.txn().Get(StoreHeaderKey(), &stored)));
  LS_ASSIGN(StoreHeader header, DecodeStoreHeader(stored));
  if (header.layout == kLmdbLayout) return false;
  header.layout = kLmdbLayout;
  EncodeStoreHeader(header).copy(const_cast<char*>(stored.data()), stored.size());
  LS_TRY(CheckLmdb(mdb_env_sync(copy.env(), 1)));
  return true;
}

/// Changes a copy of the data file, and returns whether the copy is to replace it.
using CopyEditor = std::function<Result<bool>(const std::string& copy)>;

Result<bool> CopyAndReplace(const std::string& data, const std::string& copy, const CopyEditor& edit) {
  std::error_code error;
  std::filesystem::copy_file(data, copy, error);
  if (error) return ErrnoStatus(error.value(), "the metadata cannot be copied", copy);
  LS_ASSIGN(const bool replace, edit(copy));
  if (!replace) return false;
  const UniqueFd file = OpenAt(AT_FDCWD, copy, O_RDONLY);
  struct stat original{};
  // Only root may keep the owner; for others the copy is their own, with the same mode.
  const bool ready = file.valid() && stat(data.c_str(), &original) == 0 &&
                     (fchown(file.get(), original.st_uid, original.st_gid) == 0 || errno == EPERM);
  if (!ready || fsync(file.get()) != 0 || rename(copy.c_str(), data.c_str()) != 0) {
    return ErrnoStatus(errno, "the metadata file cannot be replaced", data);
  }
  const Status synced = SyncDirectory(std::filesystem::path(data).parent_path().string());
  if (!synced.ok()) return synced.As(StatusCode::kIndeterminate);
  return true;
}

Result<bool> ReplaceDataFile(const std::string& directory, const CopyEditor& edit) {
  // LMDB forbids opening a store twice in one process, and a stopped store's writing thread may not have closed it yet.
  constexpr int kMaxCloseWaitMs = 5000;
  for (int waited_ms = 0; LmdbEnvironment::IsOpen(directory); ++waited_ms) {
    if (waited_ms == kMaxCloseWaitMs) return Unavailable("the metadata store is still open in this process");
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  RawStore store;
  LS_TRY(store.Open(directory, MDB_NOTLS));
  LS_TRY(store.Begin(0));  // holds the write lock
  const std::string copy = directory + "/data.mdb.partial";
  unlink(copy.c_str());
  Result<bool> replaced = CopyAndReplace(directory + "/data.mdb", copy, edit);
  unlink(copy.c_str());
  return replaced;
}

}  // namespace

Status WriteLmdbCopy(const std::string& file, const RecordSource& source, const std::function<bool()>& staging) {
  RawStore copy;
  LS_TRY(copy.Open(file, MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOSYNC));
  std::size_t written = 0;
  std::size_t commit_at = 0;
  const auto begin = [&] {
    commit_at = written + kCopyTransactionBytes;
    LS_TRY(CheckLmdb(
        mdb_env_set_mapsize(copy.env(), 4 * (commit_at / kCopyTransactionBytes + 2) * kCopyTransactionBytes)));
    return copy.Begin(0);
  };
  LS_TRY(begin());
  StoreCounters counters;
  const RecordSink sink = [&](const SnapshotRecord& record) {
    const std::string key = StoredKey(0, record.key);
    const StoredRecord stored{record.version, record.created_ms, 0, record.value};
    std::string_view bytes;
    LS_TRY(CheckLmdb(copy.txn().Insert(key, EncodeRecordHeader(key, stored), record.value, &bytes)));
    counters.digest.Add(key, bytes);
    counters.last_created_ms = std::max(counters.last_created_ms, record.created_ms);
    written += key.size() + bytes.size() + kCopyRecordOverhead;
    if (written < commit_at) return OkStatus();
    LS_TRY(copy.Commit());
    return begin();
  };
  LS_ASSIGN(counters.next_version, source(sink));
  counters.transaction = mdb_txn_id(copy.txn().raw());
  StoreHeader header;
  header.layout = staging && staging() ? kLmdbLayout : kLmdbLayoutWithoutStaging;
  LS_TRY(CheckLmdb(copy.txn().Put(StoreHeaderKey(), EncodeStoreHeader(header))));
  LS_TRY(CheckLmdb(copy.txn().Put(CountersKey(), EncodeCounters(counters))));
  LS_TRY(copy.Commit());
  return CheckLmdb(mdb_env_sync(copy.env(), 1));
}

Result<bool> LmdbCopyAllowsStaging(const std::string& file) {
  RawStore copy;
  LS_TRY(copy.Open(file, MDB_RDONLY | MDB_NOSUBDIR | MDB_NOLOCK));
  LS_TRY(copy.Begin(MDB_RDONLY));
  LS_ASSIGN(const StoreHeader header, LoadHeader(copy.txn()));
  return header.layout == kLmdbLayout;
}

Result<std::unique_ptr<LmdbCopyReader>> LmdbCopyReader::Open(const std::string& file) {
  auto reader = std::make_unique<RawCopyReader>();
  LS_TRY(reader->Open(file));
  return std::unique_ptr<LmdbCopyReader>(std::move(reader));
}

Result<std::int64_t> ReadLmdbCopy(const std::string& file, const RecordSink& sink) {
  LS_ASSIGN(const std::unique_ptr<LmdbCopyReader> reader, LmdbCopyReader::Open(file));
  LS_TRY(reader->Read(std::numeric_limits<std::size_t>::max(), sink).status());
  return reader->state().next_version;
}

Status FenceLmdbClients(const std::string& directory) {
  return ReplaceDataFile(directory, [](const std::string& /*copy*/) -> Result<bool> { return true; }).status();
}

Result<bool> UpgradeLmdbLayout(const std::string& directory) { return ReplaceDataFile(directory, RaiseLayout); }

}  // namespace lakestream
