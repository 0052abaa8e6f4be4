#include "export/decode/event_wrapping.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "export/decode/connect_schema.h"

namespace lakestream {
namespace {

/// Connect's transform Flatten gives names such as after.id or after_id.
bool IsOfEnvelope(const JsonMember& member) {
  constexpr auto kNames = std::to_array<std::string_view>({"before", "after", "source", "op", "ts", "transaction"});
  return std::ranges::count(kNames, std::string_view(member.name).substr(0, member.name.find_first_of("._"))) > 0;
}

bool IsPartOfAfter(const JsonMember& member) {
  return member.name.starts_with("after.") || member.name.starts_with("after_");
}

bool HoldsChangeEvent(const JsonMember& member) { return WrappingOf(member.value) != EventWrapping::kNone; }

}  // namespace

EventWrapping WrappingOf(const JsonValue& value, bool after_is_struct) {
  using enum JsonValue::Kind;
  if (value.kind != kObject) return EventWrapping::kNone;
  const auto has = [&value](std::string_view name) { return value.Find(name) != nullptr; };
  const JsonValue& op = MemberOrNull(value, "op");
  const JsonValue& source = MemberOrNull(value, "source");
  const bool has_sides = has("before") || has("after");
  const bool has_source = source.kind == kObject && (has_sides || source.Find("connector") != nullptr);
  if (has_source && op.kind == kString) return EventWrapping::kEnvelope;
  // Only flattened rows have these. A document of MongoDB can have any other members.
  if (has("_id") || has("__op") || has("__deleted")) return EventWrapping::kNone;

  const bool has_op = op.text.size() == 1 && std::string_view("crudt").find(op.text[0]) != std::string_view::npos;
  const bool only_envelope = std::ranges::all_of(value.members, IsOfEnvelope);
  const JsonValue::Kind before = has_sides ? MemberOrNull(value, "before").kind : kNull;
  const JsonValue::Kind after = has_sides ? MemberOrNull(value, "after").kind : kNull;
  const bool has_rows =
      after_is_struct || before == kObject || after == kObject || (has_sides && has("updateDescription"));
  const auto is_bare = [](const JsonMember& member) {
    return member.name == "op" || member.name.starts_with("ts_") || member.value.kind == kNull ||
           member.value.kind == kObject;
  };
  if (has_op && (has_rows || (has_sides && only_envelope && std::ranges::all_of(value.members, is_bare)))) {
    return EventWrapping::kEnvelope;
  }

  const bool lacks_op = has_source || (has_rows && (only_envelope || (has("before") && has("after"))));
  const bool cloud_event = has("specversion") && (has("iodebeziumop") || source.text.starts_with("/debezium/"));
  const bool flat_envelope = has_op && (only_envelope || has("source.connector") || has("source_connector")) &&
                             std::ranges::any_of(value.members, IsPartOfAfter);
  const bool other = lacks_op || cloud_event || flat_envelope || std::ranges::any_of(value.members, HoldsChangeEvent);
  return other ? EventWrapping::kOther : EventWrapping::kNone;
}

}  // namespace lakestream
