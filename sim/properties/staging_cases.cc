#include "meta/staged_record.h"
#include "sim/testing/made_history.h"

namespace lakestream::sim::staging_cases {
namespace {

enum class Pack : std::uint8_t { kBefore, kAfter, kNever };

template <Pack kPack>
MadeHistory Deleted() {
  const std::string key = std::string(kStagedKeyPrefix) + "a.pack@0000000012";
  MadeHistory h;
  std::map<std::string, Place>& packed = h.evidence.packed.emplace();
  h.Store(key, "frame");
  if (kPack == Pack::kBefore) packed[key] = h.Next();
  h.Remove(key);
  if (kPack == Pack::kAfter) packed[key] = h.Next();
  return h;
}

const PropertyCaseRegistration kRegistered[] = {
    PropertyCaseRegistration({"staged_until_packed", Deleted<Pack::kBefore>, Deleted<Pack::kAfter>}),
    PropertyCaseRegistration({"staged_until_packed", Deleted<Pack::kBefore>, Deleted<Pack::kNever>}),
};

}  // namespace
}  // namespace lakestream::sim::staging_cases
