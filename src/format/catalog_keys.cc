#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "codec/utf8.h"
#include "format/catalog_records.h"
#include "format/key_bounds.h"

namespace lakestream {

namespace {

constexpr std::string_view kStreams = "/admin/streams/";
constexpr std::string_view kNamespaces = "/admin/streams/_namespaces/";
constexpr std::string_view kTombstones = "/admin/streams/_tombstones/";
/// Directories below kStreams that hold no streams.
constexpr std::array<std::string_view, 3> kReservedNamespaces = {"_namespaces", "_tablecatalogs", "_tombstones"};
constexpr std::string_view kPartitions = "/streams/";
constexpr std::string_view kRegistrations = "/stream-id/";
constexpr std::string_view kPartitionMark = "-partition-";
constexpr std::string_view kMappingNames = "lakestream-native/";
constexpr std::string_view kMappingMark = "/partition-";
constexpr std::size_t kMaxNamespaceBytes = 200;
constexpr std::size_t kMaxStreamNameBytes = 281;
/// Keeps the longest key, that of a log id mapping, within the metadata store's 500 bytes.
constexpr std::size_t kMaxCombinedNameBytes = 439;

std::string Join(std::initializer_list<std::string_view> parts) {
  std::string out;
  for (const std::string_view part : parts) out += part;
  return out;
}

KeyBounds AllBelow(std::string first) {
  std::string end = Join({first, kAfterNames});
  return KeyBounds{std::move(first), std::move(end)};
}

/// {directory}{ns}/{name} of every namespace. Both bounds have the depth of these keys, by which Oxia sorts first.
KeyBounds AllTwoLevelsBelow(std::string_view directory) {
  return KeyBounds{Join({directory, "\x1f/"}), Join({directory, kAfterNames, "/"})};
}

Status CheckName(std::string_view name, std::string_view field, std::size_t max_bytes) {
  const auto bad = [&](std::string_view sentence) { return InvalidArgument(sentence).With("field", field); };
  if (name.empty()) return bad("name is empty");
  if (name.size() > max_bytes) return bad("name is too long").With("bytes", name.size()).With("limit", max_bytes);
  for (std::size_t i = 0; i < name.size();) {
    const std::size_t length = Utf8Length(name.substr(i));
    if (length == 0) return bad("name is not valid utf-8").With("offset", i);
    if (IsControl(name.substr(i, length))) return bad("name contains a control character").With("offset", i);
    i += length;
  }
  if (name.find('/') != std::string_view::npos) return bad("name contains a slash").With("name", name);
  if (name == "." || name == "..") return bad("name must not be . or ..").With("name", name);
  // Listings end at U+FFFF, so that no name may begin with it or with what sorts after it.
  if (name >= kAfterNames) return bad("name begins with a character above U+FFFE").With("name", name);
  return OkStatus();
}

/// {before}{ns}/{name}{mark}{partition}, read from the right.
std::optional<PartitionName> ParsePartition(std::string_view text, std::string_view before, std::string_view mark) {
  if (!text.starts_with(before)) return std::nullopt;
  const std::string_view rest = text.substr(before.size());
  const std::size_t slash = rest.find('/');
  const std::size_t at = rest.rfind(mark);
  if (slash == std::string_view::npos || at == std::string_view::npos || at <= slash) return std::nullopt;
  const std::optional<std::int64_t> partition = ParseDecimal(rest.substr(at + mark.size()));
  if (!partition || !std::in_range<std::int32_t>(*partition)) return std::nullopt;
  PartitionName name{std::string(rest.substr(0, slash)), std::string(rest.substr(slash + 1, at - slash - 1)),
                     static_cast<std::int32_t>(*partition)};
  if (!CheckStreamName(name.ns, name.name).ok()) return std::nullopt;
  return name;
}

/// {directory}{ns}/{name}
std::optional<StreamIdentifier> ParseStream(std::string_view key, std::string_view directory) {
  const std::size_t slash = key.find('/', directory.size());
  if (!key.starts_with(directory) || slash == std::string_view::npos) return std::nullopt;
  StreamIdentifier id;
  id.ns = key.substr(directory.size(), slash - directory.size());
  id.name = key.substr(slash + 1);
  if (!CheckStreamName(id.ns, id.name).ok()) return std::nullopt;
  return id;
}

}  // namespace

Status CheckNamespaceName(std::string_view ns) {
  LS_TRY(CheckName(ns, "namespace", kMaxCombinedNameBytes - 1));
  if (std::ranges::count(kReservedNamespaces, ns) == 0) return OkStatus();
  return InvalidArgument("namespace is reserved").With("field", "namespace").With("name", ns);
}

Status CheckStreamName(std::string_view ns, std::string_view name) {
  LS_TRY(CheckNamespaceName(ns));
  return CheckName(name, "stream", kMaxCombinedNameBytes - ns.size());
}

Status CheckNewNamespaceName(std::string_view ns) {
  LS_TRY(CheckName(ns, "namespace", kMaxNamespaceBytes));
  if (ns[0] == '_')
    return InvalidArgument("namespace begins with an underscore").With("field", "namespace").With("name", ns);
  return OkStatus();
}

Status CheckNewStreamName(std::string_view ns, std::string_view name) {
  LS_TRY(CheckNewNamespaceName(ns));
  return CheckName(name, "stream", std::min(kMaxStreamNameBytes, kMaxCombinedNameBytes - ns.size()));
}

std::string NamespaceKey(std::string_view ns) { return Join({kNamespaces, ns}); }
std::string StreamConfigKey(std::string_view ns, std::string_view name) {
  return Join({kStreams, ns, "/", name});
}
KeyBounds StreamConfigKeys(std::string_view ns) { return AllBelow(StreamConfigKey(ns, "")); }
std::string StreamTombstoneKey(std::string_view ns, std::string_view name) {
  return Join({kTombstones, ns, "/", name});
}
KeyBounds StreamTombstoneKeys(std::string_view ns) { return AllBelow(StreamTombstoneKey(ns, "")); }
KeyBounds AllStreamTombstoneKeys() { return AllTwoLevelsBelow(kTombstones); }
KeyBounds AllStreamConfigKeys() { return AllTwoLevelsBelow(kStreams); }

std::string PartitionKeyOf(std::string_view ns, std::string_view name, std::int32_t partition) {
  return Join({kPartitions, LogNameOf(ns, name, partition)});
}

std::string LogNameOf(std::string_view ns, std::string_view name, std::int32_t partition) {
  LS_INVARIANT(partition >= 0, "partition must be non-negative");
  return Join({ns, "/", name, kPartitionMark, std::to_string(partition)});
}

std::string LogMappingNameOf(std::string_view ns, std::string_view name, std::int32_t partition) {
  LS_INVARIANT(partition >= 0, "partition must be non-negative");
  return Join({kMappingNames, ns, "/", name, kMappingMark, std::to_string(partition)});
}

std::array<std::string, 2> LogMappingNamesOf(std::string_view ns, std::string_view name, std::int32_t partition) {
  return {LogMappingNameOf(ns, name, partition), LogNameOf(ns, name, partition)};
}

std::string LogMappingKey(std::string_view mapping_name) {
  return Join({kLogIdGeneratorKey, "/", mapping_name});
}
std::string LogRegistrationKey(LogId log) { return Join({kRegistrations, log.ToString()}); }
KeyBounds LogRegistrationKeys() { return AllBelow(std::string(kRegistrations)); }

std::optional<PartitionName> ParsePartitionKey(std::string_view key) {
  return ParsePartition(key, kPartitions, kPartitionMark);
}

std::optional<PartitionName> ParseLogMappingName(std::string_view mapping_name) {
  // Names contain no slash, so their number tells the forms apart.
  std::optional<PartitionName> own = ParsePartition(mapping_name, kMappingNames, kMappingMark);
  return own ? own : ParsePartition(mapping_name, "", kPartitionMark);
}

bool IsOwnMappingName(std::string_view mapping_name) {
  return ParsePartition(mapping_name, kMappingNames, kMappingMark).has_value();
}

std::optional<StreamIdentifier> ParseStreamConfigKey(std::string_view key) { return ParseStream(key, kStreams); }
std::optional<StreamIdentifier> ParseStreamTombstoneKey(std::string_view key) { return ParseStream(key, kTombstones); }

}  // namespace lakestream
