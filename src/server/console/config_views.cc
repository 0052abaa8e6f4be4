// What a config's value means, and what it would delete.

#include "api/engine_access.h"
#include "base/try.h"
#include "base/words.h"
#include "model/cleaning.h"
#include "server/console/console_call.h"
#include "server/topics/topic_configs.h"
#include "topic/config/deletion_preview.h"
#include "topic/config/property_text.h"
#include "topic/topic_properties.h"

namespace lakestream::server::console {

Task<Result<JsonValue>> ViewConfigValue(const ConsoleCall& call) {
  const std::string name = call.arguments.Text("name");
  const Result<std::string> value = ParseConfig(name, call.arguments.Text("value"));
  JsonValue json = JsonValue::Object();
  // Half-typed values are expected, so they are not a failure of the request.
  json.Add("problem", JsonValue::String(value.ok() ? "" : CauseOf(value.status())))
      .Add("value", JsonValue::String(value.ok() ? *value : ""))
      .Add("words", JsonValue::String(value.ok() ? ConfigInWords(name, *value) : ""));
  co_return json;
}

Task<Result<JsonValue>> ViewConfigDeletion(const ConsoleCall& call) {
  LS_CO_ASSIGN(const TopicPtr topic, co_await call.FindTopic(AclOperation::kAlterConfigs));
  const Properties& before = topic->stream.properties;
  Properties after = before;
  after[call.arguments.Text("name")] = call.arguments.Text("value");
  if (call.arguments.Flag("reset")) after.erase(call.arguments.Text("name"));
  call.state.topics.configs()->ReplaceRemovedRetention(before, after);
  SetCleaningDefaults(before, after, true);
  Deployment& deployment = DeploymentOf(call.state.gateway.catalog);
  std::string text = co_await PreviewDeletion(call.runtime(), deployment, call.op, topic->stream, after);
  if (!text.empty() && !call.MayDescribe(*topic)) text = "records";
  if (model::IsCompactedByKey(after) && !model::IsCompactedByKey(before)) {
    text += text.empty() ? "" : ", and ";
    text += "every record whose key has a later record";
  }
  co_return JsonValue::String(text);
}

}  // namespace lakestream::server::console
