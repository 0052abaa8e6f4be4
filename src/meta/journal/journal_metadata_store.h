#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "meta/journal/journal_options.h"
#include "meta/metadata_store.h"
#include "objstore/wrap/remote_object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

struct JournalStoreOptions {
  std::string location;   ///< names the bucket and prefix
  std::string directory;  ///< for working copies; the processes that share it count as one machine
  bool create = false;
  bool read_only = false;
  JournalOptions journal;
  RemoteStoreOptions remote;
};

/// A metadata store that needs nothing but `objects` (docs/adr/0056-the-journal.md). One machine writes at a time, and
/// its processes share a working copy in LMDB. Barrier also proves, without a clock, that this machine still holds it.
///
/// A read-only store has everything that was acknowledged before it was opened, and follows the journal every second.
/// It makes no claim, and sees sessions only if it was opened beside a writer.
///
/// Errors: not_found (no journal), precondition_failed (another machine holds it), unimplemented (no conditional
/// writes, or a newer format), corrupt, unavailable. Without Stop, the store must not be destroyed on a thread of the
/// runtime.
Task<Result<std::unique_ptr<MetadataStore>>> OpenJournalStore(Runtime& runtime, std::unique_ptr<ObjectStore> objects,
                                                              JournalStoreOptions options);

/// Fills a journal with the records of a file that MetadataAdmin::CopyTo wrote, and returns their number. The record
/// `key` is written last, with `value`, so until it exists an import can be repeated. Errors: already_exists (it does).
Task<Result<std::int64_t>> ImportJournal(Runtime& runtime, std::unique_ptr<ObjectStore> objects,
                                         JournalStoreOptions options, std::string file, std::string key, Buffer value);

}  // namespace lakestream
