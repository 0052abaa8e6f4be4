#include "cli/command.h"

#include <algorithm>
#include <cstdlib>

#include "base/try.h"
#include "base/words.h"
#include "cli/settings/kafka_image.h"

namespace lakestream {
namespace {

Choices<LogLevel> LogLevels() {
  return {{"debug", LogLevel::kDebug},
          {"info", LogLevel::kInfo},
          {"warning", LogLevel::kWarning},
          {"error", LogLevel::kError}};
}

Result<LogLevel> ParseLevel(const std::string& text) {
  const std::string word = Lowercase(Trimmed(text));
  if (word == "warn") return LogLevel::kWarning;
  for (const auto& [name, level] : LogLevels()) {
    if (word == name) return level;
  }
  return InvalidArgument("must be debug, info, warning or error");
}

Status BadValue(const std::string& name, const Status& why, const std::string& value) {
  const std::string cause = CauseOf(why);
  if (cause.starts_with("must ")) return InvalidArgument(name + " " + cause + ", got \"" + value + "\"");
  return InvalidArgument("invalid " + name + " \"" + value + "\": " + cause);
}

std::string EnvironmentVariable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

}  // namespace

CommandOption& CommandOption::Value(std::string name) {
  value_name = std::move(name);
  return *this;
}

CommandOption& CommandOption::Required() {
  required = true;
  return *this;
}

CommandOption& CommandOption::Repeated() {
  count = Count::kRepeated;
  return *this;
}

std::string CommandOption::name() const {
  const std::size_t start = positional() ? 0 : names.find("--");
  return names.substr(start, names.find(',', start) - start);
}

Command::Command(Command* parent, std::string name, std::string summary)
    : parent_(parent), name_(std::move(name)), summary_(std::move(summary)) {}

Command& Command::Subcommand(std::string name, std::string summary) {
  return subcommands_.emplace_back(this, std::move(name), std::move(summary));
}

Command* Command::Find(std::string_view name) {
  for (Command& command : subcommands_) {
    if (command.name_ == name) return &command;
  }
  return nullptr;
}

std::string Command::path() const {
  if (parent_ == nullptr) return "";
  const std::string above = parent_->path();
  return above.empty() ? name_ : above + " " + name_;
}

std::string Command::Suggestion(const std::string& word) const {
  std::vector<std::string> names;
  for (const Command& below : subcommands_) names.push_back(below.name());
  for (const CommandOption& option : options_) {
    if (!option.positional()) names.push_back(option.name());
  }
  std::optional<std::string> meant = ClosestWord(word, names);
  for (const auto& [foreign, ours] : hints_) {
    if (word == foreign) meant = ours;
  }
  return meant ? " (did you mean \"" + *meant + "\"?)" : "";
}

CommandOption& Command::Custom(std::string names, CommandOption::Store store, std::string help) {
  CommandOption& option = options_.emplace_back();
  option.names = std::move(names);
  option.store = std::move(store);
  option.help = std::move(help);
  return option;
}

CommandOption& Command::Flag(std::string names, bool* target, std::string help) {
  CommandOption& option = Custom(std::move(names), nullptr, std::move(help));
  option.flag = target;
  return option;
}

CommandOption& Command::Text(std::string names, std::string* target, std::string help) {
  const auto store = [target](const std::string& text) {
    *target = text;
    return OkStatus();
  };
  return Custom(std::move(names), store, std::move(help));
}

CommandOption& Command::Text(std::string names, std::optional<std::string>* target, std::string help) {
  const auto store = [target](const std::string& text) {
    *target = text;
    return OkStatus();
  };
  return Custom(std::move(names), store, std::move(help));
}

CommandOption& Command::Text(std::string names, std::vector<std::string>* target, std::string help) {
  const auto store = [target](const std::string& text) {
    target->push_back(text);
    return OkStatus();
  };
  CommandOption& option = Custom(std::move(names), store, std::move(help));
  option.count = CommandOption::Count::kList;
  return option;
}

CommandOption& Command::Integer(std::string names, NumberRange range, std::string help,
                                std::function<void(std::int64_t)> set) {
  const auto store = [range, set = std::move(set)](const std::string& text) {
    const std::optional<std::int64_t> value = ParseWholeNumber(text);
    if (value && *value >= range.min && *value <= range.max) {
      set(*value);
      return OkStatus();
    }
    const std::string min = std::to_string(range.min);
    if (range.max < std::numeric_limits<std::int64_t>::max() - 1) {
      return InvalidArgument("must be a whole number from " + min + " to " + std::to_string(range.max));
    }
    return InvalidArgument(range.min == 0 ? "must be a non-negative whole number"
                                          : "must be a whole number of at least " + min);
  };
  return Custom(std::move(names), store, std::move(help)).Value("N");
}

CommandOption& Command::OneOf(std::string names, std::vector<std::string> words, std::string help,
                              std::function<void(std::size_t)> set) {
  const auto store = [words, set = std::move(set)](const std::string& text) {
    const auto found = std::find(words.begin(), words.end(), Lowercase(Trimmed(text)));
    if (found == words.end()) return InvalidArgument("must be " + Alternatives(words));
    set(static_cast<std::size_t>(found - words.begin()));
    return OkStatus();
  };
  CommandOption& option = Custom(std::move(names), store, std::move(help));
  option.choices = std::move(words);
  return option;
}

CommandOption& Command::Time(std::string names, std::optional<TimeArgument>* target, std::string help) {
  const auto store = [this, names, target](const std::string& text) -> Status {
    LS_ASSIGN(*target, ParseTimeArgument(text));
    if (!(*target)->warning.empty()) Warn(names + " " + (*target)->warning);
    return OkStatus();
  };
  return Custom(std::move(names), store, std::move(help)).Value("TIME");
}

void Command::StreamName(std::string* target) {
  Text("NAME", target, "The stream, as name or namespace/name").Required();
}

void Command::PartitionFlag(std::optional<int>* target, std::string help) {
  Number("--partition", target, {0, 9999}, std::move(help));
}

void Command::CommonFlags() {
  DeploymentFlag();
  LoggingFlags();
}

void Command::DeploymentFlag(std::string names) {
  const auto store = [this](const std::string& text) {
    if (text.empty()) return InvalidArgument("must name a folder or a configuration file");
    common_.deployment = text;
    common_.deployment_named = true;
    return OkStatus();
  };
  Custom(std::move(names), store,
         "Deployment folder, bucket URL or .toml file (default: $LAKESTREAM_DEPLOYMENT, or ./data)")
      .Value("DIR|CONFIG");
}

void Command::LoggingFlags(LogLevel level) {
  default_log_level_ = level;
  Flag("-q,--quiet", &common_.quiet, "Print only errors on standard error");
  const auto store = [this](const std::string& text) -> Status {
    if (text.empty()) return OkStatus();
    LS_ASSIGN(common_.log_level, ParseLevel(text));
    default_log_level_.reset();
    return OkStatus();
  };
  CommandOption& option =
      Custom("--log-level", store,
             "debug, info, warning or error (default: $LAKESTREAM_LOG, or " + std::string(LogLevelName(level)) + ")");
  option.Value("LEVEL");
  for (const auto& choice : LogLevels()) option.choices.push_back(choice.first);
  Choice<bool>("--log-format", &common_.json_log, {{"text", false}, {"json", true}},
               "Form of the lines on standard error (default: $LAKESTREAM_LOG_FORMAT, or text)");
}

void Command::MetricsFlag() {
  const auto store = [this](const std::string& text) {
    const Result<ListenAddress> address = ParseListenAddress(text);
    if (!address.ok()) return InvalidArgument("must be PORT or HOST:PORT, where HOST is an IP address");
    common_.metrics = *address;
    return OkStatus();
  };
  Custom("--metrics", store, "Serve Prometheus metrics at http://HOST:PORT/metrics; HOST defaults to 127.0.0.1")
      .Value("HOST:PORT");
}

bool Command::Given(std::string_view name) const {
  return std::any_of(options_.begin(), options_.end(),
                     [name](const CommandOption& option) { return !option.given.empty() && option.name() == name; });
}

Status Command::ApplyDefaults() {
  if (!common_.deployment_named) common_.deployment = EnvironmentVariable("LAKESTREAM_DEPLOYMENT");
  if (common_.deployment.empty()) {
    // So that every command in a container finds the gateway's data.
    LS_ASSIGN(const bool kafka_env, KafkaEnvVariable());
    const bool in_image = kafka_env || Given("--kafka-env");
    common_.deployment = in_image ? ImageDeployment(ReadKafkaImage(ProcessVariables()), MountPoints()) : "./data";
  }
  if (const std::string format = EnvironmentVariable("LAKESTREAM_LOG_FORMAT");
      !format.empty() && !Given("--log-format")) {
    if (format != "text" && format != "json") {
      return BadValue("LAKESTREAM_LOG_FORMAT", InvalidArgument("must be text or json"), format);
    }
    common_.json_log = format == "json";
  }
  if (!default_log_level_) return OkStatus();
  const std::string name = EnvironmentVariable("LAKESTREAM_LOG");
  if (name.empty()) {
    common_.log_level = common_.quiet ? LogLevel::kWarning : *default_log_level_;
    return OkStatus();
  }
  const Result<LogLevel> level = ParseLevel(name);
  if (!level.ok()) return BadValue("LAKESTREAM_LOG", level.status(), name);
  common_.log_level = *level;
  return OkStatus();
}

Status Command::Accept(std::vector<std::string> words) {
  words_ = std::move(words);
  for (const CommandOption& option : options_) {
    if (option.count == CommandOption::Count::kOnce && option.given.size() > 1) {
      return InvalidArgument(option.name() + " may be given only once");
    }
    for (const std::string& value : option.given) {
      const Status stored = option.store(value);
      if (!stored.ok()) return BadValue(option.name(), stored, value);
    }
  }
  LS_TRY(ApplyDefaults());
  return check_ ? check_() : OkStatus();
}

Status UsageError(std::string message, const std::string& path) {
  for (char& c : message) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) c = ' ';
  }
  return InvalidArgument(message + "; see \"lakestream help" + (path.empty() ? "" : " " + path) + "\"");
}

std::string Alternatives(const std::vector<std::string>& words) {
  std::string text;
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (i > 0) text += i + 1 == words.size() ? " or " : ", ";
    text += words[i];
  }
  return text;
}

}  // namespace lakestream
