#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "iceberg/rest_catalog.h"
#include "meta/metadata_store.h"

namespace lakestream::iceberg {

/// Says where the table of one incarnation of a topic is (docs/format/tables.md). It outlives the topic.
struct TableRecord {
  enum class State : std::uint8_t { kNew, kActive, kDropping };

  std::string topic;
  std::string topic_id;
  std::string stream;  ///< The topic's stored name.
  LogId first_log;
  State state = State::kNew;  ///< While it is kNew, the table may not exist yet.
  std::string root;           ///< Empty for the deployment's default root.
  std::string folder;         ///< Within the root.
  CatalogAddress catalog;
  std::string owner;           ///< With a root: the compacted root of the deployment that made the table. May be empty.
  std::string next_owner;      ///< What `owner` becomes if the last move has switched. May be empty.
  std::int64_t topic_end = 0;  ///< The sum of the stable end offsets when the deletion of the topic began, or 0.
  std::int64_t parse_errors = 0;     ///< A recent copy of the table's own count.
  std::int64_t paused_until_ms = 0;  ///< Gateways leave the table to a rebuild until this time.
  bool released = false;             ///< An outside catalog has dropped the table, so its files may be deleted.
  std::string stopped;               ///< Why an upsert table gets no more records, with the remedy.
  bool resume = false;               ///< The operator accepts outdated rows until the table has caught up.

  // Not stored.
  std::int64_t version = -1;  ///< -1 for a record that does not exist yet.
  /// The topic's name, followed by "~" and its ID if a later topic of that name has a table too.
  std::string name;
};

std::string_view TableStateName(TableRecord::State state);
/// The topic whose ACLs apply to the table of this name.
inline std::string TopicOfTable(std::string_view name) { return std::string(name.substr(0, name.find('~'))); }

std::string EncodeTableRecord(const TableRecord& record);
/// Errors: corrupt; unimplemented, for a version from a later release.
Result<TableRecord> DecodeTableRecord(std::string_view text, std::string_view key);

/// The tables of all topics that have had the name `topic`, or of all topics if it is empty. Ordered by name.
/// With `skip_unreadable`, a damaged record or one of a later release is logged and left out.
Task<Result<std::vector<TableRecord>>> ListTableRecords(MetadataStore& meta, OpContext context, std::string topic,
                                                        bool skip_unreadable = false);
/// By its name, or by the topic's name and ID. Errors: not_found.
Task<Result<TableRecord>> FindTableRecord(MetadataStore& meta, OpContext context, std::string name);
/// Does not set the name. Errors: not_found.
Task<Result<TableRecord>> ReadTableRecord(MetadataStore& meta, OpContext context, std::string topic, std::string id);
/// Creates or replaces the record and updates its version. Errors: already_exists, precondition_failed.
Task<Status> WriteTableRecord(MetadataStore& meta, OpContext context, TableRecord& record);
Task<Status> DeleteTableRecord(MetadataStore& meta, OpContext context, TableRecord record);

}  // namespace lakestream::iceberg
