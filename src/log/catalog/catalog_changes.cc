#include "log/catalog/catalog_changes.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/gateway_keys.h"
#include "format/topic_record.h"
#include "log/catalog/binding.h"

namespace lakestream {
namespace {

constexpr std::string_view kChangesVersion = "2";
constexpr std::size_t kMaxListedNameBytes = 249;

bool CanBeListed(const std::string& topic) {
  return !topic.empty() && topic.size() <= kMaxListedNameBytes && CheckTopicName(topic).ok();
}

Task<Status> AppendChanges(MetadataStore& metadata, OpContext context, const std::vector<std::string>& topics) {
  const std::string key(kCatalogChangeKey);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await metadata.Get(context, Partition::OfKey(key), key));
  CatalogChanges changes = CatalogChanges::Decode(stored ? stored->value.text() : std::string_view());
  if (!stored || changes.epoch.empty()) co_return NotFound("there is no list of changes");
  changes.count += std::ssize(topics);
  changes.topics.insert(changes.topics.end(), topics.begin(), topics.end());
  if (changes.topics.size() > CatalogChanges::kMaxTopics) {
    changes.topics.erase(changes.topics.begin(), changes.topics.end() - CatalogChanges::kMaxTopics);
  }
  const Result<WriteAnswer> written =
      co_await metadata.CompareAndSet(context, Partition::OfKey(key), key, Buffer(changes.Encode()), stored->version);
  co_return written.status();
}

}  // namespace

CatalogChanges CatalogChanges::Decode(std::string_view value) {
  std::vector<std::string> words;
  while (!value.empty()) {
    const std::size_t space = std::min(value.find(' '), value.size());
    words.emplace_back(value.substr(0, space));
    value.remove_prefix(std::min(space + 1, value.size()));
  }
  if (words.size() < 3 || words[0] != kChangesVersion) return {};
  const std::optional<std::int64_t> count = ParseDecimal(words[2]);
  if (!count || *count > INT32_MAX || !std::all_of(words.begin() + 3, words.end(), CanBeListed)) return {};
  return {words[1], *count, {words.begin() + 3, words.end()}};
}

std::string CatalogChanges::Encode() const {
  std::string value = std::string(kChangesVersion) + " " + epoch + " " + std::to_string(count);
  for (const std::string& topic : topics) value.append(" ").append(topic);
  return value;
}

std::optional<std::vector<std::string>> CatalogChanges::Since(const CatalogChanges& earlier) const {
  const std::int64_t missed = count - earlier.count;
  if (epoch.empty() || epoch != earlier.epoch || missed < 1 || missed > std::ssize(topics)) return std::nullopt;
  return std::vector<std::string>(topics.end() - missed, topics.end());
}

Task<Status> AnnounceChanges(Runtime& runtime, MetadataStore& metadata, OpContext context,
                             std::vector<std::string> topics) {
  // In a burst of changes, one scan of all topics is cheaper than further attempts.
  constexpr int kAttempts = 2;
  const bool listable =
      !topics.empty() && topics.size() <= CatalogChanges::kMaxTopics && std::ranges::all_of(topics, CanBeListed);
  for (int attempt = 0; listable && attempt < kAttempts; ++attempt) {
    const Status appended = co_await AppendChanges(metadata, context, topics);
    if (appended.ok()) co_return appended;
    if (appended.code() != StatusCode::kPreconditionFailed) break;
  }
  CatalogChanges changes;
  changes.epoch = runtime.random.Uuid();
  const std::string key(kCatalogChangeKey);
  const Result<WriteAnswer> written =
      co_await metadata.Put(context, Partition::OfKey(key), key, Buffer(changes.Encode()));
  co_return written.status();
}

Task<Status> AnnounceStreamChange(Runtime& runtime, MetadataStore& metadata, OpContext context, StreamIdentifier id) {
  std::vector<std::string> topics(1, IsTopicStreamName(id.name) ? TopicOfStreamName(id.name) : id.name);
  if (id.ns != kTopicNamespace || !CheckTopicName(topics.front()).ok()) co_return OkStatus();
  co_return co_await AnnounceChanges(runtime, metadata, std::move(context), std::move(topics));
}

}  // namespace lakestream
