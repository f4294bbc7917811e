#include "quern/channel/topic_stats.h"

#include <algorithm>
#include <span>

#include <absl/strings/str_cat.h>

#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/topic_limits.h"

namespace quern {
namespace {

using durable::Quote;

void AddLine(const TopicStats::Subscription& s, std::string* text) {
  absl::StrAppend(text, "  ", Quote(s.pattern), "  ", s.type, s.durable ? "  durable" : "",
                  s.name.empty() ? "" : "  " + Quote(s.name), "  ", s.queued, " of ", s.capacity,
                  " queued, ", s.delivered, " delivered, ", s.lost, " lost",
                  s.trouble.empty() ? "" : "; " + s.trouble, "\n");
}

void AddLine(const TopicStats::Member& member, std::string* text) {
  absl::StrAppend(text, "  member ", Quote(member.node), member.reachable ? "" : " (unreachable)",
                  "  ", member.queued, " queued, ", member.dropped, " dropped; listens on");
  for (const std::string& pattern : member.patterns) absl::StrAppend(text, " ", Quote(pattern));
  *text += '\n';
}

template <typename Item>
void AddLines(const std::vector<Item>& items, std::string* text) {
  const size_t shown = std::min(items.size(), topic_limits::kListedMax);
  for (const Item& item : std::span(items).first(shown)) AddLine(item, text);
  if (shown < items.size()) absl::StrAppend(text, "  and ", items.size() - shown, " more\n");
}

}  // namespace

std::string TopicStats::ToString() const {
  std::string text =
      absl::StrCat("topics: ", published, " published, ", delivered, " delivered, ", lost,
                   " lost, ", other_type, " of another type; to members: ", resent, " resent, ",
                   dropped, " dropped, ", unconfirmed, " unconfirmed\n");
  AddLines(subscriptions, &text);
  AddLines(members, &text);
  return text;
}

}  // namespace quern
