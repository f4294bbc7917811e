#include "discovery/search_list.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <fstream>
#include <sstream>

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>

namespace quern::gossip {
namespace {

std::vector<std::string> WordsBeforeComment(absl::string_view line) {
  return absl::StrSplit(line.substr(0, line.find_first_of("#;")), absl::ByAnyChar(" \t\r"),
                        absl::SkipEmpty());
}

}  // namespace

SearchList SearchList::OfThisMachine() {
  std::ostringstream file;
  file << std::ifstream("/etc/resolv.conf").rdbuf();
  Sources sources{.file = file.str()};
  if (const char* const domains = std::getenv("LOCALDOMAIN")) sources.local_domain = domains;
  if (const char* const options = std::getenv("RES_OPTIONS")) sources.options = options;
  std::array<char, HOST_NAME_MAX + 1> host{};
  if (::gethostname(host.data(), host.size()) == 0) sources.host_name = host.data();
  return SearchList(sources);
}

SearchList::SearchList(const Sources& sources) {
  if (const size_t dot = sources.host_name.find('.'); dot != std::string::npos) {
    domains_ = WordsBeforeComment(sources.host_name.substr(dot + 1));
  }
  for (const absl::string_view line : absl::StrSplit(sources.file, '\n')) {
    const std::vector<std::string> words = WordsBeforeComment(line);
    if (words.size() < 2) continue;
    if (words[0] == "search") domains_.assign(words.begin() + 1, words.end());
    if (words[0] == "domain") domains_ = {words[1]};
    if (words[0] == "options") TakeOptions(words);
  }
  if (sources.local_domain.has_value()) domains_ = WordsBeforeComment(*sources.local_domain);
  TakeOptions(WordsBeforeComment(sources.options));
}

void SearchList::TakeOptions(const std::vector<std::string>& options) {
  for (absl::string_view option : options) {
    int ndots = 0;
    if (absl::ConsumePrefix(&option, "ndots:") && absl::SimpleAtoi(option, &ndots)) ndots_ = ndots;
  }
}

std::vector<std::string> SearchList::FullNames(const std::string& name) const {
  if (domains_.empty() || name.ends_with('.')) return {};
  std::vector<std::string> names;
  for (const std::string& domain : domains_) {
    if (domain != ".") names.push_back(name + "." + domain + (domain.ends_with('.') ? "" : "."));
  }
  const bool is_first = std::ranges::count(name, '.') >= ndots_;
  names.insert(is_first ? names.begin() : names.end(), name + ".");
  return names;
}

}  // namespace quern::gossip
