#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <utility>

#include "schema/compatibility/comparison.h"
#include "schema/compatibility/json_keywords.h"
#include "schema/json_schema.h"

// Proves each keyword of the reader from the writer's. Ignoring a keyword of the writer only loses proofs, and a
// keyword of the reader that has no rule must be equal in the writer, so a verdict of "compatible" is sound.

namespace lakestream::schema {
namespace {

using Node = JsonValue;
using Nodes = std::vector<const Node*>;
using Elements = std::pair<std::span<const Node>, const Node*>;

constexpr std::size_t kStepsOfListedValue = 4;

/// What is known about a value.
struct Facts {
  Nodes nodes;     // it satisfies all of these
  Nodes excluded;  // and none of these
  Nodes choices;   // the alternatives of anyOf and oneOf that are not yet split into cases
  unsigned types = kEveryType;
};

class JsonProver {
 public:
  /// With `by_drafts`, a keyword counts only if its schema's draft has it.
  JsonProver(const Schema& reader, const Schema& writer, bool by_drafts, Comparison& comparison)
      : reader_(reader), writer_(writer), by_drafts_(by_drafts), comparison_(comparison) {}

  bool Implies(Nodes known, const Node& wanted, std::string_view step) {
    const Comparison::Scope scope(comparison_, step);
    for (const Node*& node : known) node = node == nullptr ? nullptr : &Dereferenced(*node);
    const Node& goal = Dereferenced(wanted);
    // A recursive schema is proved for its nested values by induction.
    const auto [entry, fresh] = assumed_.emplace(known, &goal);
    if (!fresh) return true;
    const std::size_t mark = order_.size();
    order_.push_back(entry);
    if (AnySame(known, goal) || Proves(FactsOf(known), goal)) return true;
    // Whatever was proved since may rest on this claim.
    for (; order_.size() > mark; order_.pop_back()) assumed_.erase(order_.back());
    return false;
  }

 private:
  const Node& Target(const Node& node) const {
    const auto found = reader_.targets.find(&node);
    return found != reader_.targets.end() ? *found->second : *writer_.targets.at(&node);
  }

  /// The target of a schema that is only a $ref, so that all references to it share one proof.
  const Node& Dereferenced(const Node& node) {
    const bool refers = comparison_.Spend(node.members.size()) && node.Find("$ref") != nullptr;
    return refers && std::ranges::count_if(node.members, Constrains) == 1 ? Target(node) : node;
  }

  bool Ignores(const Schema& schema, std::string_view keyword) const {
    return by_drafts_ && schema.ignored_keywords.contains(keyword);
  }

  bool Ignores(const Schema& schema, const Node& node, std::string_view keyword) const {
    return Ignores(schema, keyword) ||
           (Ignores(schema, kBesideRef) && keyword != "$ref" && node.Find("$ref") != nullptr);
  }

  /// The node may be the reader's or the writer's.
  std::optional<std::span<const Node>> ListedValues(const Node& node) const {
    const Node* const only = node.Find("const");
    if (only != nullptr && !Ignores(reader_, "const") && !Ignores(writer_, "const")) return std::span(only, 1);
    return node.Find("enum") == nullptr ? std::nullopt : std::optional(ItemsOf(node, "enum"));
  }

  /// The schemas of the first elements of an array, and the schema of the rest, which is `otherwise` if there is none.
  Elements ElementSchemas(const Schema& schema, const Node& node, const Node* otherwise) const {
    const Node* const items = node.Find("items");
    const bool listed = items != nullptr && items->kind == Node::Kind::kArray;
    const Node* const rest = listed ? node.Find("additionalItems") : items;
    const auto prefix = Ignores(schema, "prefixItems") ? std::span<const Node>() : ItemsOf(node, "prefixItems");
    return {listed ? std::span(items->items) : prefix, rest != nullptr ? rest : otherwise};
  }

  /// The value of unevaluatedProperties or unevaluatedItems, if it covers all that the node's own keywords do not.
  const Node* Unevaluated(const Node& node, std::string_view keyword) const {
    const Node* const rest = node.Find(keyword);
    const bool counts =
        rest != nullptr && writer_.effective_keywords.contains(keyword) && !reader_.ignored_keywords.contains(keyword);
    return counts && std::ranges::none_of(node.members, EvaluatesElsewhere) ? rest : nullptr;
  }

  /// The schema of the properties that a known schema neither names nor matches; null if they are free.
  const Node* OtherProperties(const Node& node) const {
    const Node* const additional = node.Find("additionalProperties");
    return additional != nullptr ? additional : Unevaluated(node, "unevaluatedProperties");
  }

  const Node* Lookup(const Node* map, std::string_view name) {
    if (map == nullptr || !comparison_.Spend(map->members.size() < 16 ? 1 : 4)) return nullptr;
    if (map->members.size() < 16) return map->Find(name);
    const auto [index, fresh] = indexes_.try_emplace(map);
    if (fresh) {
      for (const JsonMember& member : map->members) index->second.emplace(member.name, &member.value);
    }
    const auto found = index->second.find(name);
    return found == index->second.end() ? nullptr : found->second;
  }

  void Learn(const Node& node, Facts& facts) {
    const Comparison::Scope scope(comparison_, "");
    if (!comparison_.Spend(1 + (facts.nodes.size() + node.members.size()) / 4)) return;
    if (node.kind == Node::Kind::kBool && !node.boolean) facts.types = 0;
    // Up to draft 7, the other keywords beside $ref mean nothing.
    if (node.Find("$ref") != nullptr) return Learn(Target(node), facts);
    if (std::ranges::find(facts.nodes, &node) != facts.nodes.end()) return;
    facts.nodes.push_back(&node);
    if (const Node* const type = node.Find("type")) facts.types &= NamedTypes(*type);
    if (const auto values = ListedValues(node); values && comparison_.Spend(values->size() / 8)) {
      unsigned types = 0;
      for (const Node& value : *values) types |= TypesOfValue(value);
      facts.types &= types;
    }
    for (const Node& part : ItemsOf(node, "allOf")) Learn(part, facts);
    if (node.Find("anyOf") != nullptr) facts.choices.push_back(node.Find("anyOf"));
    if (node.Find("oneOf") != nullptr) facts.choices.push_back(*exclusive_.insert(node.Find("oneOf")).first);
  }

  Facts FactsOf(const Nodes& known) {
    Facts facts;
    for (const Node* node : known) {
      if (node != nullptr) Learn(*node, facts);
    }
    return facts;
  }

  using Claims = std::set<std::pair<Nodes, const Node*>>;
  using NodePairs = std::set<std::pair<const Node*, const Node*>>;

  bool SameSchema(const Node& a, const Node& b, NodePairs& seen) {
    const Comparison::Scope scope(comparison_, "");
    if (!comparison_.Spend(1 + a.members.size() + b.members.size())) return false;
    if (a.kind != Node::Kind::kObject || b.kind != Node::Kind::kObject) return a == b;
    if (!seen.emplace(&a, &b).second) return true;
    return std::ranges::count_if(a.members, Constrains) == std::ranges::count_if(b.members, Constrains) &&
           std::ranges::all_of(a.members, [&](const JsonMember& member) {
             return !Constrains(member) || (Ignores(writer_, a, member.name) == Ignores(reader_, b, member.name) &&
                                            SameKeyword(member.name, a, b, seen));
           });
  }

  bool SameKeyword(std::string_view keyword, const Node& a, const Node& b, NodePairs& seen) {
    const Node* const x = a.Find(keyword);
    const Node* const y = b.Find(keyword);
    if (x == nullptr || y == nullptr) return x == y;
    if (keyword == "$ref") return SameSchema(Target(a), Target(b), seen);
    if (keyword.ends_with("Ref") || x->kind != y->kind || !comparison_.Spend(1 + x->items.size())) return false;
    const KeywordShape shape = ShapeOfKeyword(keyword);
    if (shape == KeywordShape::kNumber || shape == KeywordShape::kOther) return *x == *y;
    if (shape == KeywordShape::kSchemaMap) {
      return x->members.size() == y->members.size() && std::ranges::all_of(x->members, [&](const JsonMember& member) {
               const Node* const other = Lookup(y, member.name);
               return other != nullptr && SameSchema(member.value, *other, seen);
             });
    }
    if (x->kind != Node::Kind::kArray) return SameSchema(*x, *y, seen);
    return std::ranges::equal(x->items, y->items, [&](const Node& p, const Node& q) { return SameSchema(p, q, seen); });
  }

  bool AnySame(const Nodes& nodes, const Node& goal) {
    return std::ranges::any_of(nodes, [&](const Node* node) {
      NodePairs seen;
      return node != nullptr && SameSchema(*node, goal, seen);
    });
  }

  /// Whether one known schema has all of `keywords` as the goal has them.
  bool Repeats(const Facts& facts, const Node& goal, std::initializer_list<std::string_view> keywords) {
    return std::ranges::any_of(facts.nodes, [&](const Node* node) {
      NodePairs seen;
      return std::ranges::all_of(keywords, [&](std::string_view name) { return SameKeyword(name, *node, goal, seen); });
    });
  }

  bool Proves(const Facts& facts, const Node& goal) {
    const Comparison::Scope scope(comparison_, "");
    if (!comparison_.Spend(1 + facts.nodes.size() + facts.excluded.size() / 8 + goal.members.size())) return false;
    if (facts.types == 0 || goal.boolean || AnySame(facts.nodes, goal)) return true;
    if (!facts.choices.empty()) return ProvesEachCase(facts, goal);
    if (goal.kind == Node::Kind::kBool) return comparison_.Fail("the reader allows no value here");
    for (const JsonMember& member : goal.members) {
      if (!Constrains(member) || (facts.types & TypesOfKeyword(member.name)) == 0) continue;
      if (Ignores(reader_, goal, member.name)) continue;
      if (!comparison_.Spend(facts.nodes.size()) || !ProvesKeyword(facts, goal, member.name, member.value)) {
        return comparison_.Fail("the reader's \"" + member.name + "\" may reject what the writer allows");
      }
    }
    return true;
  }

  bool ProvesEachCase(const Facts& facts, const Node& goal) {
    const Node& choice = *facts.choices.back();
    return std::ranges::all_of(choice.items, [&](const Node& alternative) {
      Facts narrowed = facts;
      narrowed.choices.pop_back();
      Learn(alternative, narrowed);
      if (exclusive_.contains(&choice)) {
        for (const Node& other : choice.items) {
          if (&other != &alternative) narrowed.excluded.push_back(&other);
        }
      }
      return Proves(narrowed, goal);
    });
  }

  bool ProvesKeyword(const Facts& facts, const Node& goal, std::string_view keyword, const Node& value) {
    if (keyword == "$ref") return Proves(facts, Target(goal));
    if (keyword == "type") return (facts.types & ~NamedTypes(value)) == 0;
    if (keyword == "enum") return ProvesListed(facts, value.items);
    if (keyword == "const") return ProvesListed(facts, std::span(&value, 1));
    if (keyword == "allOf")
      return std::ranges::all_of(value.items, [&](const Node& part) { return Proves(facts, part); });
    if (keyword == "anyOf" || keyword == "oneOf") {
      return Repeats(facts, goal, {keyword}) || ProvesChoice(facts, value.items, keyword == "oneOf");
    }
    if (keyword == "required") {
      const std::set<std::string_view> names = RequiredNames(facts);
      return std::ranges::all_of(value.items, [&](const Node& name) {
        return names.contains(name.text) || comparison_.Fail("only the reader requires the property " + name.text);
      });
    }
    if (keyword == "properties") {
      return std::ranges::all_of(value.members, [&](const JsonMember& property) {
        const Nodes known = PropertySchemas(facts, property.name);
        if (Implies(known, property.value, property.name)) return true;
        if (ProvesByPatterns(facts, property)) return true;
        if (!known.empty()) return false;
        comparison_.Retract();
        return comparison_.Fail("the reader adds the property " + property.name +
                                ", for which the writer allows any value; see additionalProperties");
      });
    }
    if (keyword == "additionalProperties") return ProvesAdditional(facts, goal, value);
    if (keyword == "unevaluatedProperties") {
      return goal.Find("additionalProperties") != nullptr || ProvesAdditional(facts, goal, value);
    }
    if (keyword == "patternProperties") {
      return std::ranges::all_of(value.members, [&](const JsonMember& pattern) {
        Nodes known;
        for (const Node* node : facts.nodes) known.push_back(Lookup(node->Find(keyword), pattern.name));
        return Implies(known, pattern.value, pattern.name) || ProvesNewPattern(facts, pattern);
      });
    }
    if (keyword == "items" || keyword == "prefixItems" || keyword == "additionalItems" || keyword == "unevaluatedItems")
      return ProvesElements(facts, goal);
    if (keyword.starts_with("dependen") && value.kind == Node::Kind::kObject) {
      return std::ranges::all_of(value.members,
                                 [&](const JsonMember& entry) { return RepeatsDependency(facts, keyword, entry); });
    }
    if (keyword == "not" && ExcludesTypes(facts, value)) return true;
    if (keyword == "if" || keyword == "then" || keyword == "else") return Repeats(facts, goal, {"if", "then", "else"});
    if (keyword.ends_with("ontains")) return ProvesContains(facts, goal);
    if (keyword == "uniqueItems" && value.kind == Node::Kind::kBool && !value.boolean) return true;
    if (keyword == "multipleOf") return Repeats(facts, goal, {keyword}) || ProvesMultiple(facts, value);
    if (keyword.ends_with("imum")) return ProvesRange(facts, goal, keyword);
    if (ShapeOfKeyword(keyword) == KeywordShape::kNumber) return ProvesCount(facts, keyword, value);
    return Repeats(facts, goal, {keyword});
  }

  bool ProvesListed(const Facts& facts, std::span<const Node> allowed) {
    return std::ranges::any_of(facts.nodes, [&](const Node* node) {
      const auto values = ListedValues(*node);
      if (!values || !comparison_.Spend(1)) return false;
      const auto [entry, fresh] = listed_.try_emplace({node, allowed.data(), facts.types});
      if (fresh) entry->second = AllListed(*values, facts.types, allowed);
      return entry->second;
    });
  }

  /// Whether those of `values` that have one of `types` are all in `allowed`.
  bool AllListed(std::span<const Node> values, unsigned types, std::span<const Node> allowed) {
    if (!comparison_.Spend(kStepsOfListedValue * (values.size() + allowed.size()))) return false;
    const auto text_of = [this](const Node& value) {
      std::string text = DumpCanonicalJson(value, Reals::kAsWritten);
      comparison_.Spend(text.size());
      return text;
    };
    std::set<std::string> texts;
    for (const Node& value : allowed) texts.insert(text_of(value));
    return std::ranges::all_of(values, [&](const Node& value) {
      return (TypesOfValue(value) & types) == 0 || texts.contains(text_of(value));
    });
  }

  bool ProvesChoice(const Facts& facts, std::span<const Node> alternatives, bool exactly_one) {
    for (unsigned type = 1; type < kEveryType; type <<= 1) {
      if ((facts.types & type) == 0) continue;
      Facts narrowed = facts;
      narrowed.types = type;
      const auto match = std::ranges::find_if(alternatives, [&](const Node& one) { return Proves(narrowed, one); });
      comparison_.Retract();
      if (match == alternatives.end()) return false;
      const auto ruled_out = [&](const Node& other) {
        return &other == &*match || Disjoint(narrowed, FactsOf({&other}), 3) || AnySame(narrowed.excluded, other);
      };
      if (exactly_one && !std::ranges::all_of(alternatives, ruled_out)) return false;
    }
    return true;
  }

  /// Whether no value has both sets of facts, judging by types, listed strings and required properties.
  bool Disjoint(const Facts& a, const Facts& b, int levels) {
    const unsigned common = a.types & b.types;
    if (common == kStrings) {
      std::map<std::string_view, std::size_t> lists_with;
      std::size_t lists = 0;
      for (const Facts* facts : {&a, &b}) {
        for (const Node* node : facts->nodes) {
          const auto values = ListedValues(*node);
          if (!values || !comparison_.Spend(values->size())) continue;
          for (const Node& value : *values) ++lists_with[value.text];
          ++lists;
        }
      }
      return lists > 1 && std::ranges::all_of(lists_with, [lists](const auto& entry) { return entry.second < lists; });
    }
    if (common != kObjects || levels == 0 || !comparison_.Spend(1)) return common == 0;
    std::set<std::string_view> names = RequiredNames(a);
    names.merge(RequiredNames(b));
    return std::ranges::any_of(names, [&](std::string_view name) {
      return comparison_.Spend(a.nodes.size() + b.nodes.size()) &&
             Disjoint(FactsOf(PropertySchemas(a, name)), FactsOf(PropertySchemas(b, name)), levels - 1);
    });
  }

  std::set<std::string_view> RequiredNames(const Facts& facts) {
    std::set<std::string_view> names;
    for (const Node* node : facts.nodes) {
      comparison_.Spend(ItemsOf(*node, "required").size());
      for (const Node& name : ItemsOf(*node, "required")) names.insert(name.text);
    }
    return names;
  }

  Nodes PropertySchemas(const Facts& facts, std::string_view name) {
    Nodes known;
    if (!comparison_.Spend(facts.nodes.size())) return known;
    for (const Node* node : facts.nodes) {
      if (!comparison_.Spend(node->members.size() / 4)) return known;
      const Node* schema = Lookup(node->Find("properties"), name);
      bool additional = schema == nullptr;
      for (const JsonMember& pattern : MembersOf(*node, "patternProperties")) {
        if (!comparison_.Spend(1 + pattern.name.size() / 8)) return known;
        const std::optional<bool> matches = PatternMatches(pattern.name, name);
        if (matches.value_or(false)) known.push_back(&pattern.value);
        additional = additional && !matches.value_or(true);
      }
      if (additional) schema = OtherProperties(*node);
      if (schema != nullptr) known.push_back(schema);
    }
    return known;
  }

  /// A property that the writer does not name matches one of its patterns, or else is an additional one.
  bool ProvesByPatterns(const Facts& facts, const JsonMember& property) {
    return std::ranges::any_of(facts.nodes, [&](const Node* node) {
      const std::span<const JsonMember> patterns = MembersOf(*node, "patternProperties");
      if (patterns.empty() || Lookup(node->Find("properties"), property.name) != nullptr) return false;
      comparison_.Retract();
      const auto suits = [&](const JsonMember& pattern) {
        return comparison_.Spend(1 + pattern.name.size() / 8) &&
               (!PatternMatches(pattern.name, property.name).value_or(true) ||
                Implies({&pattern.value}, property.value, property.name));
      };
      return std::ranges::all_of(patterns, suits) && Implies({OtherProperties(*node)}, property.value, property.name);
    });
  }

  /// Whatever the pattern may match is one of the writer's properties, matches its patterns, or is additional.
  bool ProvesNewPattern(const Facts& facts, const JsonMember& pattern) {
    const auto suits = [&](const JsonMember& member) { return Implies({&member.value}, pattern.value, member.name); };
    const auto is_safe = [&](const JsonMember& property) {
      return comparison_.Spend(1 + pattern.name.size() / 8) &&
             (!PatternMatches(pattern.name, property.name).value_or(true) || suits(property));
    };
    return std::ranges::any_of(facts.nodes, [&](const Node* node) {
      comparison_.Retract();
      return Implies({OtherProperties(*node)}, pattern.value, pattern.name) &&
             std::ranges::all_of(MembersOf(*node, "properties"), is_safe) &&
             std::ranges::all_of(MembersOf(*node, "patternProperties"), suits);
    });
  }

  bool RepeatsDependency(const Facts& facts, std::string_view keyword, const JsonMember& entry) {
    return std::ranges::any_of(facts.nodes, [&](const Node* node) {
      const Node* const known = Lookup(node->Find(keyword), entry.name);
      if (known == nullptr || keyword == "dependentRequired") return known != nullptr && *known == entry.value;
      NodePairs seen;
      return SameSchema(*known, entry.value, seen);
    });
  }

  /// Whether the writer rules out every type that `forbidden` allows.
  static bool ExcludesTypes(const Facts& facts, const Node& forbidden) {
    if (forbidden.Find("type") == nullptr || forbidden.Find("$ref") != nullptr) return false;
    unsigned types = facts.types;
    for (const Node* node : facts.nodes) {
      const Node* const known = node->Find("not");
      if (known != nullptr && known->members.size() == 1 && known->Find("type") != nullptr) {
        types &= ~NamedTypes(*known->Find("type"));
      }
    }
    return (types & NamedTypes(*forbidden.Find("type"))) == 0;
  }

  bool ProvesAdditional(const Facts& facts, const Node& goal, const Node& rest) {
    if (Implies({}, rest, "")) return true;
    return std::ranges::any_of(facts.nodes, [&](const Node* node) {
      comparison_.Retract();
      for (const std::string_view keyword : {"properties", "patternProperties"}) {
        for (const JsonMember& member : MembersOf(*node, keyword)) {
          const auto takes = [&](const JsonMember& pattern) {
            return comparison_.Spend(1 + pattern.name.size() / 8) &&
                   PatternMatches(pattern.name, member.name).value_or(false);
          };
          if (!comparison_.Spend(goal.members.size() / 4)) return false;
          if (Lookup(goal.Find(keyword), member.name) != nullptr) continue;
          if (keyword == "properties" && std::ranges::any_of(MembersOf(goal, "patternProperties"), takes)) continue;
          if (!Implies({&member.value}, rest, member.name)) return false;
        }
      }
      return Implies({OtherProperties(*node)}, rest, "additionalProperties");
    });
  }

  bool ProvesElements(const Facts& facts, const Node& goal) {
    std::vector<Elements> lists;
    for (const Node* node : facts.nodes) {
      if (!comparison_.Spend(node->members.size() / 4)) return false;
      lists.push_back(ElementSchemas(writer_, *node, Unevaluated(*node, "unevaluatedItems")));
    }
    const auto wanted = ElementSchemas(reader_, goal, goal.Find("unevaluatedItems"));
    std::size_t positions = wanted.first.size();
    for (const auto& list : lists) positions = std::max(positions, list.first.size());
    for (std::size_t index = 0; index <= positions; ++index) {
      if (!comparison_.Spend(1 + lists.size())) return false;
      const auto at = [index](const auto& list) {
        return index < list.first.size() ? &list.first[index] : list.second;
      };
      Nodes known;
      for (const auto& list : lists) known.push_back(at(list));
      if (at(wanted) != nullptr && !Implies(known, *at(wanted), "items")) return false;
    }
    return true;
  }

  bool ProvesContains(const Facts& facts, const Node& goal) {
    const std::pair<long double, long double> wanted = ContainedRange(goal, reader_);
    return goal.Find("contains") == nullptr || std::ranges::any_of(facts.nodes, [&](const Node* node) {
             const auto [least, most] = ContainedRange(*node, writer_);
             NodePairs seen;
             return least >= wanted.first && most <= wanted.second && SameKeyword("contains", *node, goal, seen);
           });
  }

  static bool ProvesMultiple(const Facts& facts, const Node& divisor) {
    if (divisor.kind != Node::Kind::kInt || divisor.integer < 1) return false;
    if (divisor.integer == 1 && (facts.types & kFractions) == 0) return true;
    return std::ranges::any_of(facts.nodes, [&](const Node* node) {
      const Node* const known = node->Find("multipleOf");
      return known != nullptr && known->integer > 0 && known->integer % divisor.integer == 0;
    });
  }

  static bool ProvesCount(const Facts& facts, std::string_view keyword, const Node& bound) {
    const bool lower = keyword.starts_with("min");
    return (lower && NumberOf(bound) <= 0) || std::ranges::any_of(facts.nodes, [&](const Node* node) {
             const Node* const known = node->Find(keyword);
             return known != nullptr &&
                    (lower ? NumberOf(*known) >= NumberOf(bound) : NumberOf(*known) <= NumberOf(bound));
           });
  }

  static bool ProvesRange(const Facts& facts, const Node& goal, std::string_view keyword) {
    const Node& bound = *goal.Find(keyword);
    if (bound.kind == Node::Kind::kBool) return true;
    const bool lower = keyword.ends_with("inimum");
    const std::string_view exclusive = lower ? "exclusiveMinimum" : "exclusiveMaximum";
    // In draft 4, the exclusive keyword is a flag for the other.
    const auto strict = [exclusive](const Node& node, std::string_view name) {
      return name == exclusive || (node.Find(exclusive) != nullptr && node.Find(exclusive)->boolean);
    };
    for (const Node* node : facts.nodes) {
      for (const std::string_view name : {std::string_view(lower ? "minimum" : "maximum"), exclusive}) {
        const Node* const known = node->Find(name);
        if (known == nullptr || known->kind == Node::Kind::kBool) continue;
        if (lower ? NumberOf(*known) > NumberOf(bound) : NumberOf(*known) < NumberOf(bound)) return true;
        const bool equal = *known == bound || (NumberOf(*known) == NumberOf(bound) && std::abs(NumberOf(bound)) < 1e15);
        if (equal && (strict(*node, name) || !strict(goal, keyword))) return true;
      }
    }
    return false;
  }

  const Schema& reader_;
  const Schema& writer_;
  const bool by_drafts_;
  Comparison& comparison_;
  Claims assumed_;                                                          // proved, or being proved
  std::vector<Claims::iterator> order_;                                     // of insertion into assumed_
  std::set<const Node*> exclusive_;                                         // the choices that come from oneOf
  std::map<const Node*, std::map<std::string_view, const Node*>> indexes_;  // of large objects, by name
  // The results of AllListed, since many properties may share a long list.
  std::map<std::tuple<const Node*, const Node*, unsigned>, bool> listed_;
};

}  // namespace

bool JsonCanRead(const Schema& reader, const Schema& writer, Comparison& comparison) {
  if (!reader.flaw.empty()) return comparison.Fail("the reader has an " + reader.flaw);
  if (writer.malformed) return comparison.Fail("the writer has an " + writer.flaw);
  for (const std::string_view keyword : writer.ignored_keywords) {
    if (reader.effective_keywords.contains(keyword)) {
      return comparison.Fail("only the reader's draft gives an effect to " + std::string(keyword));
    }
  }
  const auto proves = [&](bool by_drafts) {
    return JsonProver(reader, writer, by_drafts, comparison)
        .Implies({&writer.documents.back()}, reader.documents.back(), "");
  };
  // Validators differ in the draft that they assume, so where it matters, both readings need a proof.
  const auto matters = [&](std::string_view keyword) {
    return keyword == "const" || keyword == "prefixItems" || writer.effective_keywords.contains(keyword);
  };
  const bool differ =
      std::ranges::any_of(reader.ignored_keywords, matters) || std::ranges::any_of(writer.ignored_keywords, matters);
  return proves(false) && (!differ || proves(true));
}

}  // namespace lakestream::schema
