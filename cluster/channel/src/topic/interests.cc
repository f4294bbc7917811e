#include "topic/interests.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "quern/channel/internal/topic_pattern.h"
#include "quern/channel/topic_limits.h"
#include "quern/channel/topic_name.h"

namespace quern::topic {
namespace {

Interest Widen(const Interest& interest) {
  return {.pattern = TopicPattern(interest.pattern).Widened()};
}

size_t BytesOf(const Interest& interest) { return interest.pattern.size() + interest.type.size(); }

// Removes a number and its colon from the beginning of `text`.
std::optional<uint32_t> TakeNumber(std::string_view* text) {
  uint32_t number = 0;
  const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), number);
  text->remove_prefix(static_cast<size_t>(end - text->data()));
  if (error != std::errc() || !text->starts_with(':')) return std::nullopt;
  text->remove_prefix(1);
  return number;
}

}  // namespace

std::string Interest::Encode() const {
  return (processes == 0 ? "" : "+" + std::to_string(processes) + ":") +
         std::to_string(type.size()) + ":" + type + pattern;
}

std::optional<Interest> Interest::Decode(std::string_view text) {
  std::optional<uint32_t> processes = 0;
  if (text.starts_with('+')) {
    text.remove_prefix(1);
    processes = TakeNumber(&text);
  }
  const std::optional<uint32_t> length = TakeNumber(&text);
  if (!processes || !length || *length >= text.size()) return std::nullopt;
  Interest interest{std::string(text.substr(*length)), std::string(text.substr(0, *length)),
                    *processes};
  if (!ValidateTopicPattern(interest.pattern).ok()) return std::nullopt;
  return interest;
}

void InterestSum::Add(const Interest& interest) {
  uint32_t& sum = processes_[{interest.pattern, interest.type}];
  sum += std::min(std::max(interest.processes, 1u), UINT32_MAX - sum);
}

// Patterns that become one may belong to the same processes, so it gets the highest of their numbers.
std::vector<Interest> InterestSum::Announced() const {
  std::map<Interest, uint32_t> wide;
  uint32_t most = 0;
  for (const auto& [interest, processes] : processes_) {
    uint32_t& widened = wide[Widen(interest)];
    widened = std::max(widened, processes);
    most = std::max(most, processes);
  }
  for (const auto* choice : {&processes_, &std::as_const(wide)}) {
    if (choice->size() > topic_limits::kInterestsMax) continue;
    std::vector<Interest> interests;
    size_t bytes = 0;
    for (const auto& [interest, processes] : *choice) {
      interests.push_back({interest.pattern, interest.type, processes});
      bytes += BytesOf(interest);
    }
    if (bytes <= topic_limits::kInterestBytesMax) return interests;
  }
  return {{.pattern = TopicPattern::kEverything, .processes = most}};
}

bool OwnInterests::Counted::Add(const Interest& interest) {
  if (++counts[interest] > 1) return false;
  bytes += BytesOf(interest);
  return true;
}

bool OwnInterests::Counted::Remove(const Interest& interest) {
  if (--counts.at(interest) > 0) return false;
  counts.erase(interest);
  bytes -= BytesOf(interest);
  return true;
}

bool OwnInterests::Add(const Interest& interest) {
  wide_.Add(Widen(interest));
  return exact_.Add(interest);
}

bool OwnInterests::Remove(const Interest& interest) {
  wide_.Remove(Widen(interest));
  return exact_.Remove(interest);
}

std::vector<Interest> OwnInterests::Announced() const {
  for (const Counted* choice : {&exact_, &wide_}) {
    if (choice->counts.size() > topic_limits::kInterestsMax ||
        choice->bytes > topic_limits::kInterestBytesMax) {
      continue;
    }
    std::vector<Interest> interests;
    for (const auto& [interest, count] : choice->counts) interests.push_back(interest);
    return interests;
  }
  return {{.pattern = TopicPattern::kEverything}};
}

}  // namespace quern::topic
