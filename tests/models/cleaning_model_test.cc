#include "tests/models/cleaning_model.h"

#include <gtest/gtest.h>

namespace lakestream::models {
namespace {

TEST(CleaningModel, TheDesignIsSafeAndEachWeakerVariantIsNot) {
  for (const CleaningVariant& variant : CleaningVariants()) {
    const ModelResult result = ExploreCleaning(variant, 1'000'000);
    if (variant.breaks.empty()) {
      EXPECT_TRUE(result.complete && result.bad.empty()) << variant.name;
      EXPECT_GT(result.states, 1000u) << variant.name;
    } else {
      EXPECT_TRUE(result.bad.contains(std::string(variant.breaks))) << variant.name;
    }
  }
}

}  // namespace
}  // namespace lakestream::models
