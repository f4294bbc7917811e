#include "topic/interests.h"

#include <charconv>

#include "quern/channel/topic_limits.h"
#include "quern/channel/topic_name.h"

namespace quern::topic {
namespace {

Interest Widen(const Interest& interest) {
  const size_t dot = interest.pattern.find('.');
  if (dot == std::string::npos) return {.pattern = interest.pattern};
  return {.pattern = interest.pattern.substr(0, dot) + ".>"};
}

size_t BytesOf(const Interest& interest) { return interest.pattern.size() + interest.type.size(); }

}  // namespace

std::string Interest::Encode() const { return std::to_string(type.size()) + ":" + type + pattern; }

std::optional<Interest> Interest::Decode(std::string_view text) {
  size_t length = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), length);
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  if (error != std::errc() || !text.starts_with(':') || length >= text.size()) return std::nullopt;
  Interest interest{std::string(text.substr(1 + length)), std::string(text.substr(1, length))};
  if (!ValidateTopicPattern(interest.pattern).ok()) return std::nullopt;
  return interest;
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
  return {{.pattern = ">"}};
}

}  // namespace quern::topic
