#include "iceberg/format/partition_spec.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <utility>

#include "format/log_records.h"

namespace lakestream::iceberg {
namespace {

constexpr std::int64_t kFirstPartitionField = 1000;
// In the order of PartitionSource::Transform.
constexpr auto kTransformNames =
    std::to_array<std::string_view>({"identity", "bucket", "truncate", "year", "month", "day", "hour"});

std::string_view WithoutWidth(std::string_view transform) { return transform.substr(0, transform.find('[')); }

bool IsOneOf(std::string_view text, std::initializer_list<std::string_view> choices) {
  return std::ranges::find(choices, text) != choices.end();
}

bool IsPartitionType(std::string_view type) {
  return IsOneOf(type, {"boolean", "int", "long", "date", "time", "timestamp", "timestamptz", "string", "binary"});
}

/// The first field of any spec for which `matches` is true, or null.
template <class Predicate>
const JsonValue* FindPartitionField(const JsonValue& table, Predicate matches) {
  for (const JsonValue& spec : Member(table, "partition-specs").items) {
    const std::vector<JsonValue>& fields = Member(spec, "fields").items;
    if (const auto found = std::ranges::find_if(fields, matches); found != fields.end()) return &*found;
  }
  return nullptr;
}

bool IsSameField(const JsonValue& a, const JsonValue& b) {
  return Member(a, "source-id") == Member(b, "source-id") && Member(a, "transform") == Member(b, "transform");
}

/// Only an identity field may have the name of a column, which is its own.
std::string PartitionFieldName(const model::PartitionTerm& term, const JsonValue& schema, const JsonValue& table,
                               const JsonValue& siblings) {
  const bool identity = term.transform == "identity";
  std::string name = identity ? term.column : term.column + "_" + term.transform;
  std::erase(name, ']');
  std::ranges::replace(name, '[', '_');
  std::ranges::replace(name, '.', '_');
  const auto has_name = [&name](const JsonValue& field) { return Member(field, "name").text == name; };
  while ((name != term.column && FindNamedField(schema, name) != nullptr) ||
         FindPartitionField(table, has_name) != nullptr || std::ranges::any_of(siblings.items, has_name)) {
    name += '_';
  }
  return name;
}

}  // namespace

const JsonValue* FindStructField(const JsonValue& schema, std::int64_t id) {
  for (const JsonValue& field : Member(schema, "fields").items) {
    if (Member(field, "id").integer == id) return &field;
    if (const JsonValue* const inner = FindStructField(Member(field, "type"), id)) return inner;
  }
  return nullptr;
}

const JsonValue* FindNamedField(const JsonValue& schema, std::string_view path) {
  const std::size_t dot = path.find('.');
  for (const JsonValue& field : Member(schema, "fields").items) {
    if (Member(field, "name").text != path.substr(0, dot)) continue;
    return dot == std::string_view::npos ? &field : FindNamedField(Member(field, "type"), path.substr(dot + 1));
  }
  return nullptr;
}

bool CanApply(const model::PartitionTerm& term, const JsonValue& schema) {
  const JsonValue* const column = FindNamedField(schema, term.column);
  if (column == nullptr) return false;
  const std::string& type = Member(*column, "type").text;
  const std::string_view transform = WithoutWidth(term.transform);
  if (transform == "identity") return IsPartitionType(type);
  if (transform == "bucket") return IsPartitionType(type) && type != "boolean";
  if (transform == "truncate") return IsOneOf(type, {"int", "long", "string", "binary"});
  return IsOneOf(type, {"timestamp", "timestamptz"}) || (type == "date" && transform != "hour");
}

JsonValue MakeSpec(const Partitioning& partitioning, const JsonValue& schema, const JsonValue& table) {
  std::int64_t last_id = std::max<std::int64_t>(static_cast<std::int32_t>(Member(table, "last-partition-id").integer),
                                                kFirstPartitionField - 1);
  JsonValue fields = JsonValue::Array();
  for (const model::PartitionTerm& term : partitioning) {
    if (!CanApply(term, schema)) continue;
    JsonValue field = JsonValue::Object();
    field.Add("name", JsonValue::String(PartitionFieldName(term, schema, table, fields)))
        .Add("transform", JsonValue::String(term.transform))
        .Add("source-id", Member(*FindNamedField(schema, term.column), "id"));
    const JsonValue* const known =
        FindPartitionField(table, [&field](const JsonValue& other) { return IsSameField(field, other); });
    fields.Append(known != nullptr ? *known : field.Add("field-id", JsonValue::Int(++last_id)));
  }
  std::int64_t id = 0;
  for (const JsonValue& spec : Member(table, "partition-specs").items) {
    if (std::ranges::equal(Member(spec, "fields").items, fields.items, IsSameField)) return spec;
    id = std::max(id, static_cast<std::int32_t>(Member(spec, "spec-id").integer) + std::int64_t{1});
  }
  return JsonValue::Object().Add("spec-id", JsonValue::Int(id)).Add("fields", std::move(fields));
}

std::vector<PartitionSource> SourcesOf(const JsonValue& spec) {
  std::vector<PartitionSource> sources;
  for (const JsonValue& field : Member(spec, "fields").items) {
    const std::string_view transform = Member(field, "transform").text;
    const std::string_view name = WithoutWidth(transform);
    PartitionSource& source = sources.emplace_back();
    source.field_id = static_cast<int>(Member(field, "source-id").integer);
    source.transform =
        static_cast<PartitionSource::Transform>(std::ranges::find(kTransformNames, name) - kTransformNames.begin());
    if (name == transform) continue;
    source.width = ParseDecimal(transform.substr(name.size() + 1, transform.size() - name.size() - 2)).value_or(1);
  }
  return sources;
}

std::optional<std::vector<std::string>> PartitionTypes(const JsonValue& spec, const JsonValue& schema) {
  std::vector<std::string> types;
  for (const JsonValue& field : Member(spec, "fields").items) {
    const std::string_view transform = WithoutWidth(Member(field, "transform").text);
    if (IsOneOf(transform, {"bucket", "year", "month", "day", "hour"})) {
      types.emplace_back(transform == "day" ? "date" : "int");
      continue;
    }
    const JsonValue* const column = FindStructField(schema, Member(field, "source-id").integer);
    if (column == nullptr || !IsOneOf(transform, {"identity", "truncate", "void"})) return std::nullopt;
    if (!IsPartitionType(types.emplace_back(Member(*column, "type").text))) return std::nullopt;
  }
  return types;
}

bool IsSourceField(const TableMetadata& metadata, int id) {
  for (const char* kind : {"partition-specs", "sort-orders"}) {
    for (const JsonValue& each : Member(metadata.json, kind).items) {
      if (FindById(Member(each, "fields"), "source-id", id) != nullptr) return true;
    }
  }
  return std::ranges::count(Member(metadata.schema(), "identifier-field-ids").items, id, &JsonValue::integer) > 0;
}

std::optional<std::int64_t> PartitionEnd(const JsonValue& spec, const PartitionKey& key) {
  constexpr std::int64_t kMillisPerHour = 3'600'000;
  const std::vector<JsonValue>& fields = Member(spec, "fields").items;
  for (std::size_t i = 0; i < std::min(fields.size(), key.size()); ++i) {
    const std::string& transform = Member(fields[i], "transform").text;
    const auto* const period = std::get_if<std::int64_t>(&key[i]);
    if (period == nullptr || !IsOneOf(transform, {"day", "hour"})) continue;
    return (static_cast<std::int32_t>(*period) + std::int64_t{1}) * kMillisPerHour * (transform == "day" ? 24 : 1);
  }
  return std::nullopt;
}

}  // namespace lakestream::iceberg
