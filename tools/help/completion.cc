// `quern completion`: a short script for each shell, and the answers that these scripts ask for.
//
// A script calls `quern completion --words WORD..` with the words up to the cursor, or for bash
// `--bash LINE END`. The first line of the answer is "files" or "words", and the candidates follow.

#include <algorithm>
#include <iostream>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/str_split.h>

#include "tools/command_line.h"
#include "tools/commands.h"
#include "tools/help/bash_line.h"
#include "tools/help/help_page.h"
#include "tools/help/live_names.h"
#include "tools/output/text.h"

namespace quern::tools {
namespace {

using Words = std::vector<std::string>;

constexpr char kCompletionHelp[] =
    R"(Prints a script that completes commands, options, and live names of nodes, kinds, grains and messages.

Usage: quern completion bash|zsh|fish

Examples
  source <(quern completion bash)    in ~/.bashrc
  source <(quern completion zsh)     in ~/.zshrc, after compinit
  quern completion fish | source     in ~/.config/fish/config.fish
)";

constexpr char kBash[] = R"sh(# Completion of quern for bash.
_quern() {
  local -a answer
  mapfile -t answer < <("${1/#\~\//$HOME/}" completion --bash "${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
  COMPREPLY=("${answer[@]:1}")
  if [[ ${answer[0]-} == files ]]; then
    compopt -o default
  elif [[ ${#COMPREPLY[@]} == 1 && ${COMPREPLY[0]} == */ ]]; then
    compopt -o nospace
  fi
}
complete -F _quern quern
)sh";

constexpr char kZsh[] = R"sh(#compdef quern
_quern() {
  local -a answer
  local program=${(Q)words[1]}
  answer=("${(@f)$(${program/#\~\//$HOME/} completion --words "${(@Q)words[1,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)}")
  if [[ $answer[1] == files ]]; then
    compset -P '--*='
    _files
    return
  fi
  shift answer
  compadd -S '' -- ${(M)answer:#*/}
  compadd -- ${answer:#*/}
  (( compstate[nmatches] ))
}
if [[ $funcstack[1] == _quern ]]; then _quern "$@"; else compdef _quern quern; fi
)sh";

constexpr char kFish[] = R"sh(# Completion of quern for fish.
function __quern_answer
    set -l words (commandline -opc)
    set -l current (commandline -ct | string unescape)
    set -l program (string replace -r '^~/' "$HOME/" -- $words[1])
    $program completion --words $words "$current" 2>/dev/null
end
function __quern_wants_files
    set -g __quern_candidates (__quern_answer)
    test "$__quern_candidates[1]" = files
end
complete -c quern -F -n __quern_wants_files
complete -c quern -f -n 'not __quern_wants_files' -a '$__quern_candidates[2..]'
)sh";

struct Answer {
  bool files = false;
  Words words;
};

// The words between the command and the cursor.
struct Typed {
  Words arguments;                            // without a name
  std::map<std::string, std::string> values;  // by option
  const HelpPage::Option* open = nullptr;     // the last word, if it still needs its value
};

Typed Sort(const HelpPage& page, const Words& words) {
  Typed typed;
  std::string name;
  for (const std::string& word : words) {
    if (std::exchange(typed.open, nullptr) != nullptr) {
      typed.values[name] = word;
    } else if (!word.starts_with('-')) {
      typed.arguments.push_back(word);
    } else if (const size_t equals = word.find('='); equals != std::string::npos) {
      typed.values[word.substr(0, equals)] = word.substr(equals + 1);
    } else if (const HelpPage::Option* option = page.Find(word); option && !option->type.empty()) {
      typed.open = option;
      name = word;
    }
  }
  return typed;
}

NameQuery QueryOf(const std::string& command, Typed typed, const std::string& prefix) {
  NameQuery query = {.node = typed.values["--node"], .command = command, .prefix = prefix};
  if (!typed.arguments.empty()) query.target = typed.arguments.front();
  query.choice.admin = typed.values["--admin"];
  query.choice.cluster = typed.values["--cluster"];
  query.choice.token_file = typed.values["--token-file"];
  query.choice.ca_file = typed.values["--ca-file"];
  query.choice.server_name = typed.values["--server-name"];
  query.choice.certificate_file = typed.values["--certificate-file"];
  query.choice.private_key_file = typed.values["--private-key-file"];
  return query;
}

// Replaces the placeholders among `kinds` by what they stand for. Each word gets `lead` before it.
Answer Expand(const Words& kinds, const NameQuery& query, const std::string& lead) {
  Answer answer;
  for (const std::string& kind : kinds) {
    answer.files |= kind == "FILE" || kind == "FOLDER";
    const Words words = kind == "LEVEL"
                            ? Words{"trace", "debug", "info", "warn", "error", "off", "default"}
                        : IsPlaceholder(kind) ? LiveNames(kind, query)
                                              : Words{kind};
    for (const std::string& word : words) answer.words.push_back(lead + word);
  }
  return answer;
}

Answer CompleteArgument(const Command& command, const Words& before, const std::string& current) {
  // A program and its arguments follow.
  if (command.name == "dev" && std::ranges::count(before, "--") > 0)
    return {.files = true, .words = {}};
  HelpPage page = HelpPage::Of(command);
  if (!before.empty() && std::ranges::count(page.Subcommands(), before.front()) > 0) {
    page = HelpPage::Of(command, before.front());
  }
  const Typed typed = Sort(page, before);
  const std::string name(command.name);
  if (typed.open != nullptr) {
    return Expand(absl::StrSplit(typed.open->type, '|'), QueryOf(name, typed, current), "");
  }
  if (!current.starts_with('-')) {
    return Expand(page.NextArguments(typed.arguments), QueryOf(name, typed, current), "");
  }
  const size_t equals = current.find('=');
  const HelpPage::Option* const given = page.Find(current.substr(0, equals));
  if (given != nullptr && equals != std::string::npos) {
    return Expand(absl::StrSplit(given->type, '|'),
                  QueryOf(name, typed, current.substr(equals + 1)), current.substr(0, equals + 1));
  }
  Answer answer;
  for (const HelpPage::Option& option : page.options) {
    for (const std::string& each : option.names) {
      if (each.starts_with("--")) answer.words.push_back(each);
    }
  }
  return answer;
}

// `words` begins with the program, and ends with the word under the cursor.
Answer Complete(std::span<const Command> commands, const Words& words) {
  if (words.size() < 2) return {};
  Words before(words.begin() + 1, words.end() - 1);
  MoveCommandToFront(before);
  Answer answer;
  for (const Command& command : commands) {
    if (before.empty() || before.front().starts_with('-') || before == Words{"help"}) {
      answer.words.emplace_back(command.name);
    } else if (before.front() == command.name) {
      answer = CompleteArgument(command, {before.begin() + 1, before.end()}, words.back());
    }
  }
  // A name with a control character cannot be typed, and a shell would list it as it is.
  std::erase_if(answer.words, [&](const std::string& word) {
    return !word.starts_with(words.back()) || Printable(word) != word;
  });
  return answer;
}

int Print(const Answer& answer) {
  std::cout << (answer.files ? "files\n" : "words\n");
  for (const std::string& word : std::set(answer.words.begin(), answer.words.end())) {
    std::cout << word << '\n';
  }
  return kExitOk;
}

}  // namespace

int RunCompletion(std::span<const Command> commands, Words arguments) {
  if (!arguments.empty() && arguments.front() == "--words") {
    return Print(Complete(commands, {arguments.begin() + 1, arguments.end()}));
  }
  if (arguments.size() == 3 && arguments.front() == "--bash") {
    const BashLine bash(arguments[1], arguments[2]);
    Answer answer = Complete(commands, bash.words());
    for (std::string& word : answer.words) word = bash.Insertion(word);
    return Print(answer);
  }

  std::string name;
  CommandLine line("completion", kCompletionHelp);
  line.Add("SHELL", &name);
  if (const std::optional<int> code = line.Parse(std::move(arguments))) return *code;
  const StatusOr<std::string> shell =
      OneOf(name.substr(name.rfind('/') + 1), {"bash", "zsh", "fish"});
  if (!shell.ok()) return line.Refuse(std::string(shell.status().message()));
  std::cout << (*shell == "bash" ? kBash : *shell == "zsh" ? kZsh : kFish);
  return kExitOk;
}

}  // namespace quern::tools
