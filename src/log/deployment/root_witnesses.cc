#include "log/deployment/root_witnesses.h"

#include <optional>
#include <utility>

#include "base/try.h"
#include "meta/postgres/postgres_metadata_store.h"
#include "objstore/iterator.h"

namespace lakestream {
namespace {

constexpr std::size_t kMaxWitnesses = 10'000;

}  // namespace

RootWitnesses::RootWitnesses(ObjectStore& root, std::string_view owner_id, Kind kind)
    : root_(root),
      prefix_(std::string(kWitnessFolder).append(owner_id).append(kind == Kind::kCounts ? "/" : ".timeline-")) {}

Task<Status> RootWitnesses::Add(OpContext context, std::string name) {
  const Status put = co_await root_.Put(std::move(context), prefix_ + name, BufferChain(), PutMode::kCreate);
  co_return put.code() == StatusCode::kAlreadyExists ? OkStatus() : put;
}

Task<Result<std::vector<std::string>>> RootWitnesses::List(OpContext context) {
  std::vector<std::string> names;
  LS_CO_FOR_EACH(const ObjectInfo& info, IterateObjects(root_, context, prefix_)) {
    names.push_back(names.size() < kMaxWitnesses ? info.key.substr(prefix_.size()) : std::string());
    if (names.size() > kMaxWitnesses) break;
  }
  co_return names;
}

Task<Status> RootWitnesses::Remove(OpContext context, std::vector<std::string> names) {
  for (std::string& name : names) name.insert(0, prefix_);
  return root_.Delete(std::move(context), std::move(names));
}

Task<Status> RootWitnesses::RemoveAll(OpContext context) {
  LS_CO_ASSIGN(std::vector<std::string> names, co_await List(context));
  std::erase(names, std::string());
  if (names.empty()) co_return OkStatus();
  co_return co_await Remove(context, std::move(names));
}

Task<Status> AttachRootWitnesses(MetadataStore& store, ObjectStore& root, std::string_view owner_id) {
  return AttachWitnessStores(store, std::make_unique<RootWitnesses>(root, owner_id),
                             std::make_unique<RootWitnesses>(root, owner_id, RootWitnesses::Kind::kTimelines));
}

}  // namespace lakestream
