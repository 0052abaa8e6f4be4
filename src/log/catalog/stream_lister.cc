#include "log/catalog/stream_lister.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/try.h"
#include "format/catalog_records.h"
#include "format/metadata_record.h"
#include "log/catalog/binding.h"
#include "log/key_ranges.h"

namespace lakestream {

namespace {

/// Nothing for a record that is no stream of this project, or of a stream that is gone.
Result<std::optional<StreamListing>> DecodeListing(const MetadataRecord& record) {
  const std::optional<StreamIdentifier> id = ParseStreamConfigKey(record.key);
  if (!id) return std::optional<StreamListing>();
  LS_ASSIGN(const StreamConfigRecord config, DecodeStreamConfig(record.value.text(), record.key));
  return std::optional<StreamListing>(ListingOf(*id, config));
}

}  // namespace

std::vector<KeyBounds> StreamConfigRanges(const MetadataStore& meta) {
  const KeyBounds all = AllStreamConfigKeys();
  if (meta.capabilities().sorts_by_depth) return {all};
  // Tombstones are never deleted, so they can outnumber the streams by far.
  const KeyBounds tombstones = AllStreamTombstoneKeys();
  return {KeyBounds{all.first, tombstones.first}, KeyBounds{tombstones.end, all.end}};
}

Task<Result<std::vector<std::string>>> FindNamespaces(MetadataStore& meta, OpContext context) {
  std::set<std::string> names;
  for (const KeyBounds& bounds : StreamConfigRanges(meta)) {
    LS_CO_FOR_EACH(const std::string& key, IterateKeys(meta, context, InAllShards(bounds))) {
      if (const std::optional<StreamIdentifier> id = ParseStreamConfigKey(key)) {
        names.insert(id->ns);
      } else if (ClassifyKey(key).kind == RecordKind::kNamespace) {
        names.insert(key.substr(NamespaceKey("").size()));
      }
    }
  }
  co_return std::vector<std::string>(names.begin(), names.end());
}

StreamListing ListingOf(const StreamIdentifier& id, const StreamConfigRecord& config) {
  StreamListing listing;
  listing.id = id;
  listing.state = LifecycleOf(config.state);
  listing.partitions = config.partitions;
  const std::map<std::string, std::string> properties(config.properties.begin(), config.properties.end());
  listing.logical_name = LogicalNameOf(id.name, properties);
  return listing;
}

StreamLister::StreamLister(MetadataStore& meta, std::optional<std::string> ns) : meta_(&meta), lacks_namespaces_(!ns) {
  if (ns) waiting_.push_back(*std::move(ns));
}

Task<Result<std::vector<StreamListing>>> StreamLister::Next(OpContext context) {
  std::vector<StreamListing> listings;
  while (listings.empty()) {
    if (!streams_ || streams_->done()) {
      Task<Result<bool>> next = NextNamespace(context);
      LS_CO_ASSIGN(const bool more, co_await next);
      if (!more) break;
    }
    streams_->set_context(context);
    LS_CO_ASSIGN(const std::vector<MetadataRecord> records, co_await streams_->NextPage());
    for (const MetadataRecord& record : records) {
      Result<std::optional<StreamListing>> decoded = DecodeListing(record);
      if (!decoded.ok() && damaged_) {
        damaged_(decoded.status());
        continue;
      }
      LS_CO_ASSIGN(std::optional<StreamListing> listing, std::move(decoded));
      if (listing) listings.push_back(*std::move(listing));
    }
  }
  co_return listings;
}

/// False after the last one.
Task<Result<bool>> StreamLister::NextNamespace(OpContext context) {
  if (lacks_namespaces_) {
    LS_CO_ASSIGN(waiting_, co_await FindNamespaces(*meta_, context));
    std::reverse(waiting_.begin(), waiting_.end());
    lacks_namespaces_ = false;
  }
  if (waiting_.empty()) co_return false;
  streams_ = IterateRecords(*meta_, context, InAllShards(StreamConfigKeys(waiting_.back())));
  waiting_.pop_back();
  co_return true;
}

StreamIdentifier LogicalIdOf(const StreamMetadata& stream) {
  StreamIdentifier id = stream.id;
  id.name = LogicalNameOf(stream.id.name, stream.properties);
  return id;
}

std::string LogicalNameOf(const std::string& name, const std::map<std::string, std::string>& properties) {
  if (!IsTopicStreamName(name)) return name;
  const std::string topic = TopicOfStreamName(name);
  for (const std::string_view property : {kLogicalNameProperty, kTopicNameProperty}) {
    const auto found = properties.find(std::string(property));
    if (found != properties.end()) return found->second == topic ? topic : name;
  }
  return name;
}

}  // namespace lakestream
