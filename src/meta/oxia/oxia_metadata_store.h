#pragma once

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
  /// Bounds each call, in addition to its context's deadline.
  Duration request_timeout = std::chrono::seconds(30);
};

/// Parses oxia://HOST[:PORT][,HOST[:PORT]...][/NAMESPACE] into `servers` and `name_space`. The default port is 6648.
/// Errors: invalid_argument.
Result<OxiaOptions> ParseOxiaUrl(std::string_view url);

/// Connects to an Oxia cluster; docs/oxia.md describes the client. The first call loads the gRPC library. The store
/// runs one network thread, which ends when the store is stopped or destroyed. It needs a runtime with real clocks.
///
/// Errors: invalid_argument (bad options, unknown namespace), permission_denied (the token or a certificate was
/// rejected), unavailable (no server responded within connect_timeout), unimplemented (gRPC is not installed).
Task<Result<std::unique_ptr<MetadataStore>>> OpenOxiaMetadataStore(Runtime& runtime, OpContext context,
                                                                   OxiaOptions options);

}  // namespace lakestream
