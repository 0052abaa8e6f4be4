#include "log/catalog/stream_lister.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/catalog_records.h"
#include "log/catalog/binding.h"
#include "log/key_ranges.h"

namespace lakestream {

namespace {

/// Nothing for a record that is no stream of this project, or of a stream that is gone.
Result<std::optional<StreamListing>> DecodeListing(const MetadataRecord& record, const std::string& ns) {
  const std::string prefix = StreamConfigKey(ns, "");
  if (!record.key.starts_with(prefix)) return std::optional<StreamListing>();
  StreamIdentifier id;
  id.ns = ns;
  id.name = record.key.substr(prefix.size());
  if (!CheckStreamName(ns, id.name).ok()) return std::optional<StreamListing>();
  LS_ASSIGN(const StreamConfigRecord config, DecodeStreamConfig(record.value.text(), record.key));
  return std::optional<StreamListing>(ListingOf(id, config));
}

}  // namespace

StreamListing ListingOf(const StreamIdentifier& id, const StreamConfigRecord& config) {
  StreamListing listing;
  listing.id = id;
  listing.state = LifecycleOf(config.state);
  listing.partitions = config.partitions;
  const std::map<std::string, std::string> properties(config.properties.begin(), config.properties.end());
  listing.logical_name = LogicalNameOf(id.name, properties);
  return listing;
}

StreamLister::StreamLister(MetadataStore& meta, std::optional<std::string> ns) : meta_(&meta) {
  if (ns) {
    waiting_.push_back(*std::move(ns));
  } else {
    // By way of the namespaces: what else lies below the same root are not streams.
    namespaces_ = IterateRecords(meta, OpContext(), InAllShards(NamespaceKeys()));
  }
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
      Result<std::optional<StreamListing>> decoded = DecodeListing(record, ns_);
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
  while (waiting_.empty()) {
    if (!namespaces_ || namespaces_->done()) co_return false;
    namespaces_->set_context(context);
    LS_CO_ASSIGN(const std::vector<MetadataRecord> records, co_await namespaces_->NextPage());
    const std::string prefix = NamespaceKey("");
    for (const MetadataRecord& record : records) {
      if (!record.key.starts_with(prefix)) continue;
      std::string ns = record.key.substr(prefix.size());
      if (CheckNamespaceName(ns).ok()) waiting_.push_back(std::move(ns));
    }
    std::reverse(waiting_.begin(), waiting_.end());
  }
  ns_ = std::move(waiting_.back());
  waiting_.pop_back();
  streams_ = IterateRecords(*meta_, context, InAllShards(StreamConfigKeys(ns_)));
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
