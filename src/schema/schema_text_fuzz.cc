#include <string_view>

#include "fuzz/fuzz_target.h"
#include "schema/compatibility/compatibility.h"
#include "schema/store/registry_reader.h"

// Input: a schema of any language, and optionally a NUL and a second one to compare it with.

namespace lakestream {

void FuzzOne(ByteSpan input) {
  using schema::Language;
  const std::string_view text = AsText(input);
  const std::size_t cut = text.find('\0');
  for (const Language language : {Language::kAvro, Language::kProtobuf, Language::kJson}) {
    schema::SchemaForms forms;
    const auto first = schema::ParseSchema(language, text.substr(0, cut), {}, &forms);
    if (!FuzzAnswer(schema::LanguageName(language).data(), first.status(), {StatusCode::kInvalidArgument})) continue;
    // Without the forms, a Protobuf text goes to another parser.
    const auto types = schema::ParseSchema(language, text.substr(0, cut), {});
    LS_INVARIANT(language != Language::kProtobuf || (types.ok() && (*types)->flaw == (*first)->flaw &&
                                                     (*types)->types.size() == (*first)->types.size()),
                 "both parsers give the same types");
    schema::SchemaForms other;
    const auto second = schema::ParseSchema(language, text.substr(cut + 1), {}, &other);
    if (!second.ok()) continue;
    LS_INVARIANT(cut != std::string_view::npos || forms.canonical == other.canonical, "parsing is repeatable");
    (void)schema::FindIncompatibility(**first, **second);
  }
}

}  // namespace lakestream
