#include "port/history_streams.h"

#include <algorithm>
#include <chrono>
#include <span>
#include <string>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "port/answers.h"
#include "port/open_streams.h"
#include "quern/runtime/future.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/erasure.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/json_text.h"
#include "quern/runtime/internal/json_writer.h"
#include "quern/runtime/internal/unchecked_reads.h"
#include "quern/runtime/system.h"
#include "text/text.h"

namespace quern::http {
namespace {

using internal::HistoryPage;

constexpr Duration kHistoryWaitTimeout = std::chrono::seconds(15);
constexpr Duration kHistoryReadTimeout = std::chrono::seconds(10);
constexpr Duration kHistoryRetryPause = std::chrono::milliseconds(200);

uint64_t MarkOf(const internal::PastEvent& event) { return event.time.time_since_epoch().count(); }

std::string IdLine(const internal::PastEvent& event) {
  return absl::StrCat("id: ", event.number, ".", absl::Hex(MarkOf(event)), "\n");
}

// An event of a type that is not exposed only moves the id.
Status AppendEvent(const ExposedHistory& history, const internal::PastEvent& event,
                   std::string& out) {
  const auto type = std::ranges::find(history.events, event.type,
                                      [](const auto& known) { return known.stored.type; });
  if (type == history.events.end()) return absl::OkStatus();
  StatusOr<std::string> value;
  if (const auto thrown = internal::ThrownBy([&] { value = type->stored.recode(event.data); }))
    value = absl::DataLossError(*thrown);
  if (value.ok()) value = type->json.Write(*value);
  if (!value.ok())
    return absl::DataLossError(
        absl::StrCat("event ", event.number, " cannot be read: ", value.status().message()));
  absl::StrAppend(&out, IdLine(event), "data: {\"number\":", event.number, ",\"type\":");
  internal::AppendQuoted(type->name, &out);
  out += ",\"time\":";
  internal::AppendJsonTime(event.time, internal::JsonStyle::kPublic, &out);
  absl::StrAppend(&out, ",\"value\":", *value, "}\n\n");
  return absl::OkStatus();
}

// Returns true if the next page begins with the event before the cursor.
bool RereadsEvent(const HistoryCursor& at) {
  return !at.is_checked && at.after != 0 && at.after != kEndOfHistory;
}

// Appends a page that was read at `at`, and moves that behind it. Events are missing if they were deleted, or if a
// restore has set the grain back. If the marked event is deleted, a restore cannot be ruled out.
Status AppendPage(const ExposedHistory& history, const HistoryPage& page, HistoryCursor& at,
                  std::string& out) {
  std::span<const internal::PastEvent> events = page.events;
  bool is_in_doubt = at.mark.has_value();
  if (RereadsEvent(at) && !events.empty() && events.front().number == at.after) {
    const bool differs = std::exchange(is_in_doubt, false) && at.mark != MarkOf(events.front());
    absl::StrAppend(&out, IdLine(events.front()), differs ? kLostEvent : "\n");
    events = events.subspan(1);
  }
  for (const internal::PastEvent& event : events) {
    if (std::exchange(is_in_doubt, false) || at.after + 1 != event.number)
      absl::StrAppend(&out, "id: ", event.number - 1, "\n", kLostEvent);
    if (Status added = AppendEvent(history, event, out); !added.ok()) return added;
    at.after = event.number;
  }
  if (!events.empty()) absl::StrAppend(&out, IdLine(events.back()), "\n");
  const bool has_jumped = page.events.empty() && at.after != page.last;
  if (has_jumped || is_in_doubt)
    absl::StrAppend(&out, "id: ", page.last, "\n", at.after == kEndOfHistory ? "\n" : kLostEvent);
  at = {.after = has_jumped ? page.last : at.after, .is_checked = !has_jumped};
  return absl::OkStatus();
}

}  // namespace

StatusOr<HistoryCursor> StartOfHistory(const HttpRequest& request) {
  const auto parameters = ParseQuery(request.query);
  if (!parameters.ok()) return parameters.status();
  std::string text = Normalized(HttpCall{.parameters = *parameters}.Parameter("after"));
  const std::string* const header = request.Find("last-event-id");
  if (header != nullptr && !header->empty()) text = *header;
  if (text.empty() || text == "end")
    return HistoryCursor{.after = text.empty() ? 0 : kEndOfHistory};
  const std::vector<std::string> parts = absl::StrSplit(text, absl::MaxSplits('.', 1));
  HistoryCursor start;
  if (absl::SimpleAtoi(parts.front(), &start.after) &&
      (parts.size() == 1 || absl::SimpleHexAtoi(parts.back(), &start.mark.emplace()))) {
    return start;
  }
  return absl::InvalidArgumentError(
      "Last-Event-ID and ?after= take the id or the number of an event, or end");
}

struct HistoryStreams::Follower {
  HttpStream* stream;
  const ExposedHistory* history;
  uint16_t client;
  std::shared_ptr<Feed> feed = nullptr;  // null while it writes a page
};

// It lives as long as one of its followers.
struct HistoryStreams::Feed {
  ~Feed() {
    feeds->erase(place);
    wait.Cancel();
  }

  std::shared_ptr<Feeds> feeds;
  Place place;
  const ExposedHistory* history = nullptr;
  uint16_t client = 0;  // the latest to come; its share takes the page
  std::vector<std::weak_ptr<Follower>> followers;
  PendingAsk wait;
};

HistoryStreams::HistoryStreams(System& system, HttpLoop& loop, const PortBudgets& budgets,
                               bool has_hook)
    : system_(system),
      loop_(loop),
      budgets_(budgets),
      has_hook_(has_hook),
      inbox_(std::make_shared<ServerInbox<Step>>(loop, [](const Step& step) { step(); })) {}

std::shared_ptr<void> HistoryStreams::Join(HttpStream& stream, const Route& route,
                                           HistoryCursor start, uint16_t client) {
  auto follower = std::make_shared<Follower>(Follower{&stream, route.history, client});
  Follow(follower, {route.grain, start}, /*is_at_end=*/false);
  return follower;
}

void HistoryStreams::Follow(const std::shared_ptr<Follower>& follower, const Place& place,
                            bool is_at_end) {
  std::weak_ptr<Feed>& known = (*feeds_)[place];
  const bool is_new = known.expired();
  known = follower->feed = is_new ? std::make_shared<Feed>() : known.lock();
  Feed& feed = *follower->feed;
  if (feed.followers.size() == feed.followers.capacity())
    std::erase_if(feed.followers, [](const auto& other) { return other.expired(); });
  feed.followers.push_back(follower);
  feed.client = follower->client;
  if (!is_new) return;
  feed.feeds = feeds_;
  feed.place = place;
  feed.history = follower->history;
  is_at_end ? Wait(follower->feed) : Read(follower->feed);
}

// The answer says nothing, so that a wait needs no room for a page.
void HistoryStreams::Wait(const std::shared_ptr<Feed>& feed) {
  const auto& [grain, at] = feed->place;
  feed->wait = AskThen(
      system_.Grain<internal::RecordApi>(grain.key, grain.kind),
      internal::ReadHistory{.after = at.after, .waits = true}, kHistoryWaitTimeout,
      [this, inbox = inbox_, weak = std::weak_ptr(feed)](const StatusOr<HistoryPage>& answer) {
        inbox->Add([this, weak, has_failed = !answer.ok()] {
          if (const auto alive = weak.lock()) has_failed ? ReadLater(alive) : Read(alive);
        });
      });
}

void HistoryStreams::ReadLater(const std::shared_ptr<Feed>& feed) {
  loop_.After(kHistoryRetryPause, [this, weak = std::weak_ptr(feed)] {
    if (const auto alive = weak.lock()) Read(alive);
  });
}

void HistoryStreams::Read(const std::shared_ptr<Feed>& feed) {
  const auto& [grain, at] = feed->place;
  const Budget::Holders holders{.grain = Budget::HolderOf(grain.kind, grain.key)};
  if (!budgets_.history_reads->HasRoom(holders, 1) ||
      !budgets_.buffers->HasRoom({feed->client}, internal::kFollowedPageBytes))
    return ReadLater(feed);
  const HeaderScope unchecked({{internal::kUncheckedReadHeader, has_hook_ ? "" : "yes"}});
  AskThen(system_.Grain<internal::RecordApi>(grain.key, grain.kind),
          internal::ReadHistory{.after = RereadsEvent(at) ? at.after - 1 : at.after},
          kHistoryReadTimeout,
          [this, inbox = inbox_, weak = std::weak_ptr(feed),
           place = std::make_shared<Credit>(budgets_.history_reads->Take(holders, 1))](
              StatusOr<HistoryPage> page) {
            inbox->Add([this, weak, place, page = std::move(page)] {
              if (const auto alive = weak.lock()) OnPage(alive, page);
            });
          });
}

void HistoryStreams::OnPage(const std::shared_ptr<Feed>& feed, const StatusOr<HistoryPage>& page) {
  using enum absl::StatusCode;
  constexpr absl::StatusCode kTransient[] = {kUnavailable, kDeadlineExceeded, kAborted,
                                             kResourceExhausted, kCancelled};
  if (std::ranges::count(kTransient, page.status().code()) != 0) return ReadLater(feed);
  std::string text;
  Place next = feed->place;
  const Status read =
      page.ok() ? AppendPage(*feed->history, *page, next.second, text) : page.status();
  if (read.ok() && text.empty()) return Wait(feed);
  if (!read.ok())
    absl::StrAppend(&text, "retry: 10000\nevent: failed\ndata: ", ErrorAnswer(read).body, "\n");
  const SharedText shared = budgets_.Share(std::move(text), feed->client);
  const bool is_at_end = read.ok() && next.second.after == page->last && !RereadsEvent(next.second);
  for (const std::weak_ptr<Follower>& weak : std::exchange(feed->followers, {})) {
    const auto follower = weak.lock();
    if (follower == nullptr) continue;
    follower->feed = nullptr;
    follower->stream->Send(shared);
    follower->stream->WhenWritten([this, weak, next, is_at_end, has_failed = !read.ok()] {
      if (const auto alive = weak.lock())
        has_failed ? alive->stream->Close() : Follow(alive, next, is_at_end);
    });
  }
}

}  // namespace quern::http
