#include "tests/models/transaction_model.h"

#include <gtest/gtest.h>

#include <string>

namespace lakestream::models {
namespace {

TEST(TransactionModel, TheRulesAreSafeAndEachIsNeeded) {
  for (const TransactionCase& explored : TransactionCases()) {
    if (explored.large) continue;
    const ModelResult result = ExploreTransactions(explored, 2'000'000);
    if (explored.breaks.empty()) {
      EXPECT_TRUE(result.complete && result.bad.empty()) << explored.name;
    } else {
      EXPECT_TRUE(result.bad.contains(std::string(explored.breaks))) << explored.name;
    }
  }
}

}  // namespace
}  // namespace lakestream::models
