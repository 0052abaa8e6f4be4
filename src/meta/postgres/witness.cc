#include "meta/postgres/witness.h"

#include <fmt/format.h>

#include <limits>
#include <map>

#include "base/parse_number.h"

namespace lakestream::postgres {

std::string WitnessName(const Witness& witness) {
  const std::string name = fmt::format("{}-{}-{}-{}-{}-{}", -(witness.writer + 1), witness.serial, witness.commits,
                                       witness.stamp, witness.server, static_cast<char>(witness.previous));
  return witness.staged_commits > 0 ? fmt::format("{}-{}", name, witness.staged_commits) : name;
}

std::optional<Witness> ParseWitnessName(std::string_view name) {
  Witness witness;
  std::string_view rest = name;
  for (std::int64_t* field : {&witness.writer, &witness.serial, &witness.commits, &witness.stamp, &witness.server}) {
    const std::size_t end = rest.find('-');
    if (end == std::string_view::npos) return std::nullopt;
    *field = LeadingNumber(rest.substr(0, end), *field);
    rest.remove_prefix(end + 1);
  }
  if (rest.size() > 2) {
    witness.staged_commits = LeadingNumber(rest.substr(2), witness.staged_commits);
    rest = rest.substr(0, 1);
  }
  if (rest != "o" && rest != "w" && rest != "u") return std::nullopt;
  if (witness.writer == std::numeric_limits<std::int64_t>::max()) return std::nullopt;  // its ID could not be negated
  witness.writer = -witness.writer - 1;
  witness.previous = static_cast<Witness::PreviousServer>(rest.front());
  if (WitnessName(witness) != name) return std::nullopt;
  return witness;
}

WitnessListing ReadWitnessListing(const std::vector<std::string>& names) {
  WitnessListing listing;
  for (const std::string& name : names) {
    if (const std::optional<Witness> witness = ParseWitnessName(name)) listing.all.push_back(*witness);
  }
  listing.complete = listing.all.size() == names.size();
  return listing;
}

Evidence AssessEvidence(const WitnessListing& listing, std::int64_t server) {
  if (!listing.complete) return Evidence::kUnreadable;
  std::map<std::int64_t, Witness> latest;
  for (const Witness& witness : listing.all) {
    Witness& known = latest.try_emplace(witness.writer, witness).first->second;
    if (witness.serial > known.serial) known = witness;
  }
  bool shutdown_seen = false;
  bool unwitnessed = false;
  for (const auto& [writer, witness] : latest) {
    if (witness.server != 0 && witness.server != server) return Evidence::kSilentWriter;
    shutdown_seen = shutdown_seen || witness.previous == Witness::PreviousServer::kCleanShutdown;
    unwitnessed = unwitnessed || witness.previous == Witness::PreviousServer::kUnwitnessedWriter;
  }
  if (unwitnessed) return Evidence::kUnwitnessedWriter;
  return shutdown_seen ? Evidence::kComplete : Evidence::kNoShutdownSeen;
}

std::string_view Explain(Evidence evidence) {
  switch (evidence) {
    case Evidence::kComplete: return "every writer has confirmed its commits";
    case Evidence::kUnreadable: return "the commit counts in the WAL root cannot be read";
    case Evidence::kSilentWriter: return "a process that could have written has not reported its commits";
    case Evidence::kUnwitnessedWriter: return "a process of an earlier release, or without the WAL root, has written";
    case Evidence::kNoShutdownSeen: return "no running process saw the old primary shut down cleanly";
  }
  return {};
}

}  // namespace lakestream::postgres
