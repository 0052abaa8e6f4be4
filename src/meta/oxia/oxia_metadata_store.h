#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

struct OxiaOptions {
  /// HOST:PORT of one or more data servers. Any of them reports the leaders of all shards.
  std::vector<std::string> servers;
  std::string name_space = "default";

  /// Implied by ca_file and cert_file. Without ca_file, the system's certificate authorities are trusted.
  bool tls = false;
  std::string ca_file;
  std::string cert_file;  ///< a client certificate; requires key_file
  std::string key_file;
  std::string server_name;  ///< the name to verify in server certificates; default: the host that is dialed

  /// A bearer token, or a file that holds one. The file is reread every second, so the token can be rotated.
  std::string token;
  std::string token_file;

  /// How long opening waits for the shard assignments.
  Duration connect_timeout = std::chrono::seconds(8);
  /// How long calls wait for a shard that does not respond. After that they fail at once, until it is back.
  Duration failover_timeout = std::chrono::seconds(24);
  /// Bounds each call, in addition to its context's deadline.
  Duration request_timeout = std::chrono::seconds(30);
};

inline constexpr std::string_view kReplicatedOxiaFinding =
    "an election can make Oxia's replicas diverge, which stops a shard and can lose records";
inline constexpr std::string_view kReplicatedOxiaRemedy =
    "move to PostgreSQL; see \"Diverging replicas\" in docs/reference/operations.md";

using OrphanSink = std::function<void(const MetadataRecord&)>;

/// A shard split can leave orphans: ephemeral records that have outlived their sessions. Exact gets, List and Scan
/// treat them as absent, and delete those that they meet once the store has been used to write.
class OxiaMetadataStore : public MetadataStore {
 public:
  /// Passes every orphan whose key begins with "/" to `found`, without its value. With `remove`, deletes it first.
  virtual Task<Status> FindOrphans(OpContext context, bool remove, OrphanSink found) = 0;
  /// Whether the layout of the shards shows that one was split. Not every split shows. Never blocks.
  virtual bool ShowsSplit() const = 0;
  /// Whether there are several servers. Oxia does not tell its clients the replication factor.
  virtual bool LooksReplicated() const = 0;
  /// Errors: precondition_failed while a shard is unavailable because its leader contradicts an earlier one.
  virtual Status Divergence() const = 0;
};

/// Parses oxia://HOST[:PORT][,HOST[:PORT]...][/NAMESPACE] into `servers` and `name_space`. The default port is 6648.
/// Errors: invalid_argument.
Result<OxiaOptions> ParseOxiaUrl(std::string_view url);

/// Connects to an Oxia cluster; ADR 0016 describes the client. The first call loads the gRPC library. The store
/// runs one network thread, which ends when the store is stopped or destroyed. It needs a runtime with real clocks.
///
/// Errors: invalid_argument (bad options, unknown namespace), permission_denied (the token or a certificate was
/// rejected), unavailable (no server responded within connect_timeout), unimplemented (gRPC is not installed).
Task<Result<std::unique_ptr<OxiaMetadataStore>>> OpenOxiaMetadataStore(Runtime& runtime, OpContext context,
                                                                       OxiaOptions options);

}  // namespace lakestream
