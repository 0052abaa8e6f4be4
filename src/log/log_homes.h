#pragma once

#include <string>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "lakestream/types.h"
#include "log/collectable.h"
#include "runtime/op_context.h"

namespace lakestream {

/// What a log's compacted objects depend on beside the log: where they lie, and what their rows hold (specification,
/// "Compacted object names" and "Parquet files"). The same for all logs of a stream, for ever.
struct LogHome {
  std::string directory;         ///< below the compacted root: {namespace}/{stream name}
  std::string entry_serde_type;  ///< the binding's identifier, in the footer of each file
  std::string record_name;       ///< of the Avro record: the binding's
  /// Also accepted when reading, if not empty. Set for a stream that another program created without a binding.
  std::string other_serde_type = {};
  /// If not empty: where Ursa puts the files that it writes for this log.
  std::string ursa_directory = {};

  /// The key of a compacted file or companion that an index record references.
  std::string PathOf(const std::string& name) const {
    return (!ursa_directory.empty() && name.starts_with(kUrsaFilePrefix) ? ursa_directory : directory) + "/" + name;
  }
};

/// Says where a log's compacted objects are. The engine's seam to the catalog, which knows which stream a log belongs
/// to. Thread safety: any thread.
class LogHomes {
 public:
  virtual ~LogHomes() = default;

  /// Errors: not_found (the log belongs to no stream), unimplemented (a binding that this release does not know),
  /// corrupt, unavailable.
  virtual Task<Result<LogHome>> Find(OpContext context, LogId log) = 0;
};

}  // namespace lakestream
