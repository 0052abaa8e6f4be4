#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "format/deployment_record.h"
#include "log/engine_options.h"
#include "meta/journal/journal_options.h"

namespace lakestream {

/// How requests to S3 are made, apart from the writer's PUTs.
struct RemoteOptions {
  int max_requests = 128;  ///< in flight, per root
  /// Of one attempt. A payload adds its transfer time at min_bytes_per_second.
  Duration request_timeout = std::chrono::seconds(6);
  std::int64_t min_bytes_per_second = 256 << 10;
  int get_hedge_percent = 5;  ///< slow GETs that are sent twice, as a share of all; 0 disables hedging
};

/// How to connect to Oxia. Holds no secret: the bearer token is read from `token_file`, else from
/// $LAKESTREAM_OXIA_TOKEN.
struct OxiaConnectionOptions {
  bool tls = false;         ///< implied by any of the next four
  std::string ca_file;      ///< PEM; the system's trust store if empty
  std::string cert_file;    ///< PEM client certificate, for mutual TLS
  std::string key_file;     ///< its private key
  std::string server_name;  ///< the name to expect in server certificates, if not the host's
  std::string token_file;
  Duration connect_timeout = std::chrono::seconds(8);  ///< for reaching the cluster when the deployment is opened
  Duration request_timeout = std::chrono::seconds(30);
};

/// How to use PostgreSQL, beyond what its URL says.
struct PostgresConnectionOptions {
  Duration request_timeout = std::chrono::seconds(10);
  /// The operator's promise that only synchronous standbys are promoted. Otherwise every writer must report.
  bool synchronous_failover = false;
  /// The passwords that the configured URL contained, by libpq's parameter names. `metadata_url` has none.
  std::map<std::string, std::string> secrets;
};

/// Where a deployment lives and how this process uses it.
struct DeploymentOptions {
  /// URLs: lmdb:///dir, postgres://user@host:port/database, oxia://host:port[,host:port]/namespace, s3://bucket/prefix
  /// or memory: for the metadata; file:///dir, s3://bucket/prefix or memory: for the objects.
  std::string metadata_url;
  std::string wal_url;
  std::string compacted_url;
  /// A second oxia:// URL if the stream catalog is kept apart from the index, as Ursa allows.
  std::string catalog_url;
  /// The format version of a deployment that has no deployment record, because another implementation created it.
  int format_version = kFormatVersion;
  /// For compaction's temporary files. By default the compacted root if it is local, else the metadata directory.
  std::string scratch_directory;
  bool create = false;          ///< create the deployment if there is none; any number of processes may race
  bool read_only = false;       ///< refuse every change to objects and records; overrides `create`
  bool no_sync = false;         ///< for a new deployment only: it survives a crash, but not a power cut
  bool check_metadata = true;   ///< false opens even damaged metadata, for inspection; nothing may be written then
  DeploymentTimes times;        ///< for a new deployment only
  bool explicit_grace = false;  ///< the configuration sets times.grace, which rules out a short grace period
  std::string compactor_family = std::string(kCompactorFamily);  ///< for a new deployment only
  WriterOptions writer;                                          ///< its times are taken from the deployment record
  ReaderOptions reader;
  RemoteOptions s3;
  OxiaConnectionOptions oxia;
  PostgresConnectionOptions postgres;
  JournalOptions journal;  ///< if the metadata is in a bucket
  /// The configuration's [gateway] table, not validated here. Nested keys are joined with dots.
  std::map<std::string, std::string> gateway;
  /// Refuse appends to logs that the catalog has not registered. For callers that take log ids from users.
  bool require_registered_logs = false;
  /// Only for `lakestream adopt`: an empty store counts as Ursa's, and an adopted one opens with other roots or another
  /// catalog than its record has.
  bool adopting = false;
  bool writes_mirrors = false;  ///< only for `lakestream mirror`
  /// WAL objects of at least this size on a local disk are written and read without the page cache. 0: none.
  std::int64_t wal_direct_io_bytes = 0;
};

}  // namespace lakestream
