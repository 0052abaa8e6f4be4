#include "cli/command_parser.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <string_view>

namespace lakestream {
namespace {

void AddOption(CLI::App& app, CommandOption& option) {
  if (option.flag != nullptr) {
    app.add_flag(option.names, *option.flag);
    return;
  }
  CLI::Option* const added = app.add_option(option.names, option.given)->type_name("value");
  if (option.count == CommandOption::Count::kList) return;
  added->expected(1)->allow_extra_args(false);
  // Command::Accept reports an option that must not be repeated.
  added->take_all();
}

/// Declares a subcommand's options only once it is named: a command line needs those of one command.
void Declare(CLI::App& app, Command& command, Command** named) {
  *named = &command;
  // Without a limit, CLI11 takes the stream name in "append read" for a second command.
  app.require_subcommand(0, 1);
  for (CommandOption& option : command.options()) AddOption(app, option);
  for (Command& below : command.subcommands()) {
    CLI::App* const subcommand = app.add_subcommand(below.name());
    subcommand->preparse_callback([subcommand, &below, named](std::size_t) { Declare(*subcommand, below, named); });
  }
}

/// CLI11 2.1 takes a word whose dashes are followed by a control character for an option, and 2.4 for an argument.
/// Both take it for an argument if that character is a line feed.
std::vector<std::string> OptionsTakenForArguments(const Command& command, int argc, const char* const* argv) {
  const char* const* const end = std::find(argv, argv + argc, std::string_view("--"));
  std::vector<std::string> found;
  for (const CommandOption& option : command.options()) {
    if (!option.positional()) continue;
    for (const std::string& word : option.given) {
      const std::size_t dashes = word.find_first_not_of('-');
      const bool control = (dashes == 1 || dashes == 2) && static_cast<unsigned char>(word[dashes]) < ' ';
      if (control && word[dashes] != '\n' && std::find(argv, end, word) != end) found.push_back(word);
    }
  }
  return found;
}

}  // namespace

ParsedCommandLine ParseCommandLine(Command& root, int argc, const char* const* argv) {
  using Outcome = ParsedCommandLine::Outcome;
  ParsedCommandLine parsed;
  CLI::App app("", root.name());
  Declare(app, root, &parsed.command);
  try {
    app.parse(argc, argv);
    parsed.unexpected = OptionsTakenForArguments(*parsed.command, argc, argv);
    if (!parsed.unexpected.empty()) parsed.outcome = Outcome::kUnexpected;
  } catch (const CLI::CallForHelp&) {
    parsed.outcome = Outcome::kHelp;
  } catch (const CLI::ExtrasError&) {
    parsed.outcome = Outcome::kUnexpected;
    parsed.unexpected = app.remaining(true);
  } catch (const CLI::ParseError& error) {
    parsed.outcome = Outcome::kInvalid;
    parsed.error = error.what();
    // CLI11 words it as "--from: 1 required value missing".
    if (parsed.error.ends_with(" required value missing")) {
      parsed.error = parsed.error.substr(0, parsed.error.find(':')) + " requires a value";
    }
  }
  return parsed;
}

}  // namespace lakestream
