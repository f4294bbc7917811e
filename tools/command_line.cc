#include "tools/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <absl/time/time.h>

#include "quern/runtime/internal/duration_text.h"
#include "quern/runtime/internal/edit_distance.h"
#include "quern/support/url.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

// Commands declare their options while they run, so Describe() reaches their Parse() through this.
thread_local CommandLine::Description* wanted_description = nullptr;

CommandLine::Option Described(const CLI::Option& option) {
  const std::string value = option.get_default_str();
  return {absl::StrSplit(option.get_name(/*positional=*/false, /*all_options=*/true), ','),
          option.get_type_name(),
          option.get_description() + (value.empty() ? "" : " (default " + value + ")"),
          option.get_group()};
}

// Formats the help: the text of the command, then the options from CLI11 in our wording.
class HelpFormatter : public CLI::Formatter {
 public:
  explicit HelpFormatter(std::string text) : text_(std::move(text)) {}

  std::string make_usage(const CLI::App*, std::string) const override { return text_; }
  std::string make_description(const CLI::App*) const override { return ""; }
  std::string make_positionals(const CLI::App*) const override { return ""; }

  std::string make_option_opts(const CLI::Option* option) const override {
    const std::string type = option->get_type_name();
    return type.empty() ? "" : " " + type;
  }

  std::string make_option_desc(const CLI::Option* option) const override {
    return Described(*option).text;
  }

 private:
  const std::string text_;
};

// CLI11 takes the next word as the value of an option, also after "--name=" and if that word is another
// option. Both happen when a variable of the shell is not set. This makes the empty value a word of its
// own, and refuses the other case.
Status SeparateValues(const CLI::App& app, std::vector<std::string>& words) {
  const auto find = [&app](const std::string& word) {
    return word.starts_with('-') ? app.get_option_no_throw(word) : nullptr;
  };
  for (size_t i = 0; i < words.size() && words[i] != "--"; ++i) {
    if (words[i].starts_with("-h") && words[i] != "-h" && words[i] != "-help") {
      // CLI11 would read it as -h and further letters, print the help and succeed.
      return absl::InvalidArgumentError("unknown option " + words[i] +
                                        ": a long one begins with --");
    }
    const bool is_empty = words[i].ends_with('=');
    const std::string name = words[i].substr(0, words[i].size() - (is_empty ? 1 : 0));
    const CLI::Option* option = find(name);
    if (option == nullptr) continue;
    if (option->get_items_expected_max() == 0) {
      if (is_empty) return absl::InvalidArgumentError(name + " is empty: write yes or no after =");
      continue;
    }
    ++i;
    if (is_empty) {
      words[i - 1] = name;
      words.insert(words.begin() + static_cast<ptrdiff_t>(i), "");
    } else if (i < words.size() && find(words[i].substr(0, words[i].find('='))) != nullptr) {
      return absl::InvalidArgumentError(name + " needs a value, but " + words[i] + " follows");
    }
  }
  return absl::OkStatus();
}

constexpr std::string_view kMarkedBracket = "]\x01";

std::string WithoutMark(std::string word) {
  if (word.ends_with(kMarkedBracket)) word.pop_back();
  return word;
}

// CLI11 reads "[a,b]" as two values of a list, and "[]" as none (Option.hpp, _add_result). A mark
// behind the bracket prevents that, and each option removes it again.
void ProtectBrackets(CLI::App& app, std::vector<std::string>& arguments) {
  for (std::string& word : arguments) {
    if (word.starts_with('[') && word.ends_with(']')) word += kMarkedBracket.back();
  }
  for (CLI::Option* option : app.get_options()) option->transform(WithoutMark);
}

}  // namespace

class CommandLine::Impl {
 public:
  CLI::App app;
  std::string help;
  bool refuses_empty_values = false;
};

CommandLine::CommandLine(std::string command, std::string help)
    : command_(std::move(command)), impl_(std::make_unique<Impl>()) {
  CLI::App& app = impl_->app;
  impl_->help = help;
  app.formatter(std::make_shared<HelpFormatter>(std::move(help)));
  app.get_formatter()->column_width(28);
  app.set_help_flag("--help,-h", "this text");
  app.allow_extras();
}

CommandLine::~CommandLine() = default;

CommandLine::Description CommandLine::Describe(const std::function<void()>& command) {
  Description description;
  wanted_description = &description;
  command();
  wanted_description = nullptr;
  return description;
}

void CommandLine::Add(const std::string& type, std::string* value) {
  const auto check = [](const std::string& text) { return text.empty() ? "it is empty" : ""; };
  impl_->app.add_option(type, *value)->required()->check(check);
}

void CommandLine::Add(const std::string& type, std::vector<std::string>* values) {
  impl_->app.add_option(type, *values);
}

void CommandLine::Add(const std::string& name, const std::string& help, bool* value) {
  impl_->app.add_flag(name, *value, help);
}

void CommandLine::Add(const std::string& name, const std::string& type, const std::string& help,
                      std::string* value) {
  impl_->app.add_option(name, *value, help)->type_name(type);
}

void CommandLine::Add(const std::string& name, const std::string& type, const std::string& help,
                      std::vector<std::string>* values) {
  impl_->app.add_option(name, *values, help)->type_name(type);
}

void CommandLine::AddOptional(const std::string& type, std::string* value) {
  impl_->app.add_option(type, *value);
}

void CommandLine::AddRepeated(const std::string& name, const std::string& type,
                              const std::string& help, std::vector<std::string>* values) {
  impl_->app.add_option(name, *values, help)->type_name(type)->allow_extra_args(false);
}

void CommandLine::AddChoice(const std::string& name, const std::vector<std::string>& choices,
                            const std::string& help, std::string* value) {
  *value = choices.front();
  const auto store = [choices, value, name](const std::string& text) {
    const StatusOr<std::string> choice = OneOf(text, choices);
    if (!choice.ok()) {
      throw CLI::ValidationError(name.substr(0, name.find(',')),
                                 std::string(choice.status().message()));
    }
    *value = *choice;
  };
  impl_->app.add_option_function<std::string>(name, store, help)
      ->type_name(absl::StrJoin(choices, "|"))
      ->default_str(*value);
}

// CLI11 itself would read "030" as an octal number.
void CommandLine::AddNumber(const std::string& name, const std::string& help, int min, int max,
                            int* value) {
  const auto store = [=](const std::string& text) {
    if (absl::SimpleAtoi(text, value) && *value >= min && *value <= max) return;
    throw CLI::ValidationError(name, "\"" + text + "\" is no whole number from " +
                                         std::to_string(min) + " to " + std::to_string(max));
  };
  impl_->app.add_option_function<std::string>(name, store, help)
      ->type_name("N")
      ->default_str(*value == 0 ? "" : std::to_string(*value));
}

void CommandLine::AddDuration(const std::string& name, const std::string& help,
                              std::chrono::milliseconds max, std::chrono::milliseconds* value) {
  const auto store = [=](const std::string& text) {
    const std::optional<Duration> duration = internal::ParseDuration(text);
    if (!duration || *duration < std::chrono::milliseconds(1) || *duration > max) {
      throw CLI::ValidationError(name, "\"" + text + "\" is no duration from 1ms to " +
                                           absl::FormatDuration(absl::FromChrono(max)) +
                                           ". Write a number and a unit, such as 500ms or 5s");
    }
    *value = std::chrono::floor<std::chrono::milliseconds>(*duration);
  };
  impl_->app.add_option_function<std::string>(name, store, help)
      ->type_name("DURATION")
      ->default_str(value->count() == 0 ? "" : absl::FormatDuration(absl::FromChrono(*value)));
}

void CommandLine::BeginGroup(const std::string& heading) {
  impl_->app.option_defaults()->group(heading);
}

void CommandLine::RefuseEmptyValues() { impl_->refuses_empty_values = true; }

std::optional<int> CommandLine::Parse(std::vector<std::string> arguments) {
  CLI::App& app = impl_->app;
  if (wanted_description != nullptr) {
    wanted_description->help = impl_->help;
    for (const CLI::Option* option : app.get_options()) {
      if (option->nonpositional()) wanted_description->options.push_back(Described(*option));
    }
    return kExitOk;
  }
  if (const Status separated = SeparateValues(app, arguments); !separated.ok()) {
    return Refuse(std::string(separated.message()));
  }
  ProtectBrackets(app, arguments);
  std::reverse(arguments.begin(), arguments.end());  // CLI11 expects the arguments in reverse order
  try {
    app.parse(std::move(arguments));
  } catch (const CLI::CallForHelp&) {
    // CLI11 leaves two empty lines between groups of options.
    std::cout << absl::StrReplaceAll(app.help(), {{"\n\n\n", "\n\n"}});
    return kExitOk;
  } catch (const CLI::ParseError& error) {
    return Refuse(error.what());
  }
  for (const CLI::Option* option : app.get_options()) {
    if (impl_->refuses_empty_values && std::ranges::count(option->results(), "") > 0) {
      return Refuse(option->get_name() + " is empty");
    }
  }
  std::vector<std::string> unknown = app.remaining();
  std::erase(unknown, "--");
  if (unknown.empty()) return std::nullopt;

  const std::string& first = unknown.front();
  const std::string shown = first.find("://") == first.npos ? first : support::HideSecrets(first);
  const std::string word = WithoutMark(shown.substr(0, shown.find('=')));
  if (!word.starts_with('-')) return Refuse("unexpected argument \"" + word + "\"");
  std::vector<std::string> names;
  for (const CLI::Option* option : app.get_options()) names.push_back(option->get_name());
  if (std::ranges::count(names, word) > 0)
    return Refuse("write " + word + " before --, not behind it");
  return Refuse("unknown option \"" + word + "\"." + DidYouMean(word, names));
}

int CommandLine::Refuse(std::string_view problem) const {
  std::cerr << "quern: " << Printable(problem)
            << (problem.ends_with('?') || problem.ends_with('.') ? "" : ".") << "  See: quern "
            << command_ << (command_.empty() ? "" : " ") << "--help\n";
  return kExitUsage;
}

std::string DidYouMean(std::string_view word, const std::vector<std::string>& names) {
  std::string_view best;
  size_t least = std::max<size_t>(word.size() / 3, 1) + 1;
  for (const std::string& name : names) {
    if (const size_t distance = internal::EditDistance(word, name); distance < least) {
      least = distance;
      best = name;
    }
  }
  return best.empty() ? "" : " Did you mean \"" + std::string(best) + "\"?";
}

StatusOr<std::string> OneOf(std::string_view word, const std::vector<std::string>& choices) {
  const std::string lower = absl::AsciiStrToLower(std::string(word));
  if (std::ranges::count(choices, lower) > 0) return lower;
  return absl::InvalidArgumentError("\"" + std::string(word) + "\" is not one of " +
                                    absl::StrJoin(choices, ", ") + "." +
                                    DidYouMean(lower, choices));
}

int Fail(const Status& status) {
  // A control plane names its own options, which the commands take as flags.
  const std::string text = absl::StrReplaceAll(
      status.message(), {{"the control plane's ca_file", "--ca-file"},
                         {"the control plane's credentials_file", "--credentials-file"},
                         {"the control plane's certificate_file", "--certificate-file"},
                         {"the control plane's private_key_file", "--private-key-file"}});
  std::cerr << "quern: " << PrintableLines(text) << "\n";
  return kExitFailure;
}

std::string Table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<size_t> widths(rows.front().size());
  for (const std::vector<std::string>& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const std::vector<std::string>& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) {
      text += row[i] + std::string(widths[i] - row[i].size() + 2, ' ');
    }
    text.erase(text.find_last_not_of(' ') + 1);
    text += '\n';
  }
  return text;
}

std::string TimeText(std::chrono::sys_seconds time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromChrono(time), absl::UTCTimeZone());
}

}  // namespace quern::tools
