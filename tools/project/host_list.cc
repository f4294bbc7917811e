#include "tools/project/host_list.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include "quern/runtime/utf8_text.h"
#include "quern/support/url.h"

namespace quern::tools {
namespace {

constexpr size_t kHostBytesMax = 200;  // it also names a node and a folder
constexpr size_t kLabelBytesMax = 63;  // RFC 1035, section 2.3.4
constexpr size_t kDatacenterHostsMin = 3;
constexpr char kListExample[] = "eu=HOST,HOST,HOST us=HOST,HOST,HOST witness=HOST";

Status Mistake(const std::string& word, const std::string& what) {
  return absl::InvalidArgumentError("\"" + word + "\" " + what);
}

// The separator in front of a word.
enum class Gap : uint8_t { kLine, kComma, kSpace };

struct ListWord {
  std::string text;
  Gap gap = Gap::kLine;
};

// Returns the words without comments and the dashes of a list. "eu = a" gives "eu=" and "a".
std::vector<ListWord> WordsOfList(std::string_view text) {
  const std::vector<std::string> lines = absl::StrSplit(std::string(text), '\n');
  std::vector<ListWord> words;
  for (const std::string& line : lines) {
    const std::string spaced =
        absl::StrReplaceAll(line.substr(0, line.find('#')), {{",", " , "}, {";", " , "}});
    const std::vector<std::string> parts =
        absl::StrSplit(spaced, absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    Gap gap = Gap::kLine;
    for (const std::string& part : parts) {
      if (part == ",") {
        gap = Gap::kComma;
      } else if (!words.empty() && (part.starts_with('=') || part == ":")) {
        words.back().text += part;
      } else if (part != "-") {
        words.push_back({part, std::exchange(gap, Gap::kSpace)});
      }
    }
  }
  return words;
}

// Removes the name of a site from the front of `word`, and returns it. HOST:PORT and IPv6 name none.
std::optional<std::string> TakeSiteName(std::string& word) {
  if (word.starts_with('[') && word.ends_with(']') && !absl::StrContains(word, ':')) {
    const std::string section = std::exchange(word, "");
    return section.substr(1, section.size() - 2);
  }
  size_t end = word.find('=');
  if (end == word.npos && std::ranges::count(word, ':') == 1) {
    const std::string rest = word.substr(word.find(':') + 1);
    const bool is_port = !rest.empty() && std::ranges::all_of(rest, absl::ascii_isdigit);
    if (!is_port && !rest.starts_with('/')) end = word.find(':');
  }
  if (end == word.npos) return std::nullopt;
  std::string name = word.substr(0, end);
  word.erase(0, end + 1);
  return name;
}

std::optional<Host> AsAddress(const std::string& text) {
  for (const int family : {AF_INET, AF_INET6}) {
    in6_addr bytes = {};
    std::array<char, INET6_ADDRSTRLEN> shortest = {};
    if (inet_pton(family, text.c_str(), &bytes) != 1) continue;
    inet_ntop(family, &bytes, shortest.data(), shortest.size());
    return Host{shortest.data(), family == AF_INET ? Host::Kind::kIpv4 : Host::Kind::kIpv6};
  }
  return std::nullopt;
}

// A last label without a letter is a mistyped address or a range (RFC 1123, section 2.1).
bool IsHostName(const std::string& name) {
  const std::vector<std::string> labels = absl::StrSplit(name, '.');
  const auto is_label = [](const std::string& label) {
    return !label.empty() && label.size() <= kLabelBytesMax && label.front() != '-' &&
           label.back() != '-' &&
           std::ranges::all_of(label, [](char c) { return absl::ascii_isalnum(c) || c == '-'; });
  };
  return name.size() <= kHostBytesMax && std::ranges::all_of(labels, is_label) &&
         std::ranges::any_of(labels.back(), absl::ascii_isalpha) && name != "and";
}

StatusOr<Host> ParseHost(const std::string& word) {
  std::string text = absl::AsciiStrToLower(word);
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  if (text.ends_with('.')) text.pop_back();
  std::optional<Host> host = AsAddress(text);
  if (!host && IsHostName(text)) host = Host{text};
  if (!host) {
    const support::Url url = support::Url::Split(text);
    const bool has_more = AsAddress(url.host) || IsHostName(url.host);
    return Mistake(support::HideSecrets(word),
                   has_more ? "is more than a host: write only " + url.host
                            : "is neither the name of a host nor an IP address");
  }
  const std::string& address = host->address;
  if (address == "localhost" || address == "0.0.0.0" || address == "::" || address == "::1" ||
      (host->kind == Host::Kind::kIpv4 && address.starts_with("127."))) {
    return Mistake(word, "cannot be reached from other hosts. On one machine, use \"quern dev\"");
  }
  return *std::move(host);
}

// Returns the site with this name, which is added if it is new.
StatusOr<Site*> SiteNamed(std::string name, std::vector<Site>& sites) {
  if (!IsPlainName(name)) {
    return Mistake(name, "cannot name a site: use a letter, then letters, digits, '-' or '_'");
  }
  if (absl::EqualsIgnoreCase(name, kWitnessSite)) name = kWitnessSite;
  for (Site& site : sites) {
    if (site.name == name) return &site;
    if (absl::EqualsIgnoreCase(site.name, name)) {
      return Mistake(name, "is also written as \"" + site.name + "\": choose one spelling");
    }
  }
  sites.push_back({.name = std::move(name)});
  return &sites.back();
}

Status MarkWitnesses(std::vector<Site>& sites, const std::vector<Region>& regions) {
  for (Site& site : sites) site.is_witness = site.name == kWitnessSite;
  for (const Region& region : regions) {
    const auto witness = std::ranges::find(sites, WitnessOf(region), &Site::name);
    for (const Site& site : sites) {
      if (site.name != WitnessOf(region) && absl::EqualsIgnoreCase(site.name, WitnessOf(region)))
        return Mistake(region.name,
                       "and its site " + site.name + " differ in letter case: choose one spelling");
    }
    if (witness == sites.end())
      return Mistake(region.name,
                     "needs a third site in that region, to survive the loss of one: add " +
                         WitnessOf(region) + "=HOST");
    witness->is_witness = true;
    if (region.datacenters.size() < 2)
      return Mistake(region.name, "needs two datacenters, so that its grains can fail over");
  }
  for (const Region& region : regions) {
    for (const std::string& name : region.datacenters) {
      const auto site = std::ranges::find(sites, name, &Site::name);
      if (site == sites.end() || site->is_witness)
        return Mistake(name, "is in a region, but is no datacenter of the list");
    }
  }
  return absl::OkStatus();
}

Status CheckSites(const std::vector<Site>& sites, bool has_regions) {
  if (sites.empty() || sites.back().name != kWitnessSite) {
    return absl::InvalidArgumentError(absl::StrCat(
        "no site is named witness. One host at a third site decides which datacenter continues: ",
        kListExample));
  }
  if (sites.size() != 3 && !has_regions) {
    return absl::InvalidArgumentError(absl::StrCat("two datacenters are needed, and the list has ",
                                                   sites.size() - 1, ": ", kListExample));
  }
  for (const Site& site : sites) {
    const size_t count = site.hosts.size();
    if (site.is_witness && count != 1) {
      return Mistake(site.name, absl::StrCat("needs exactly one host, and has ", count));
    }
    if (!site.is_witness && count < kDatacenterHostsMin) {
      return Mistake(site.name,
                     absl::StrCat("needs three hosts to survive the loss of one, and has ", count));
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::string Host::InUrl() const { return kind == Kind::kIpv6 ? "[" + address + "]" : address; }
std::string Host::Name() const { return absl::StrReplaceAll(address, {{":", "_"}}); }

bool IsPlainName(std::string_view name) {
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  return !name.empty() && name.size() <= kPlainNameBytesMax && absl::ascii_isalpha(name.front()) &&
         std::ranges::all_of(name, is_allowed);
}

StatusOr<std::vector<Site>> ParseHostList(std::string_view bytes,
                                          const std::vector<Region>& regions) {
  const StatusOr<std::string_view> text = Utf8Text(bytes);
  if (!text.ok()) return text.status();
  std::vector<Site> sites;
  std::set<std::string> seen;
  Site* site = nullptr;
  std::set<Gap> gaps;  // between the hosts since the last name of a site
  bool is_first = false;
  for (auto& [word, gap] : WordsOfList(*text)) {
    if (std::optional<std::string> name = TakeSiteName(word)) {
      const StatusOr<Site*> named = SiteNamed(*std::move(name), sites);
      if (!named.ok()) return named.status();
      site = *named;
      gaps.clear();
      is_first = true;
      if (word.empty()) continue;
    }
    // In "a 10.0.0.1, b 10.0.0.2" each host would count twice.
    if (!std::exchange(is_first, false)) gaps.insert(gap);
    if (gaps.contains(Gap::kComma) && gaps.contains(Gap::kSpace)) {
      return Mistake(support::HideSecrets(word),
                     "is in a list with both commas and spaces between hosts: write one name or "
                     "address per host");
    }
    StatusOr<Host> host = ParseHost(word);
    if (!host.ok()) return host.status();
    if (site == nullptr) return Mistake(word, absl::StrCat("has no site: write ", kListExample));
    if (!seen.insert(host->address).second) return Mistake(word, "is in the list twice");
    site->hosts.push_back(*std::move(host));
  }
  std::ranges::sort(sites, {},
                    [](const Site& one) { return std::pair(one.name == kWitnessSite, one.name); });
  if (Status marked = MarkWitnesses(sites, regions); !marked.ok()) return marked;
  if (Status status = CheckSites(sites, !regions.empty()); !status.ok()) return status;
  return sites;
}

}  // namespace quern::tools
