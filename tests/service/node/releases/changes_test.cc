// Crosses each change of changes.h with each place that keeps data, and with each order of releases.

#include "changes.h"

#include <map>
#include <string>
#include <vector>

#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "deployments.h"
#include "quern/channels.h"
#include "quern/json.h"
#include "quern/outbox.h"
#include "quern/projection.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/journal.h"
#include "quern/testing/status_matchers.h"

namespace quern::changes_test {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::HasSubstr;
using testing::IsOk;
using ::testing::StartsWith;

template <typename T>
std::string Shown(const StatusOr<T>& value) {
  return value.ok() ? ToJson(*value).value() : "refused: " + value.status().ToString();
}
std::string Shown(const StatusOr<std::string>& text) {
  return text.ok() ? *text : "refused: " + text.status().ToString();
}

struct Put {
  std::string json = {};
};
struct Get {};
struct GetRefusal {};
struct Echo {
  std::string json = {};
};
struct PlaceApi : Protocol<void(Put), std::string(Get)> {
  static constexpr std::string_view kKind = "state";
};

template <typename T>
struct InState : Grain<PlaceApi> {
  Status On(const Put& put) {
    *order = FromJson<T>(put.json).value();
    return order.Save();
  }
  std::string On(const Get&) { return ToJson(*order).value(); }

  State<T> order{this};
};

template <typename T>
struct Snapshot {
  void Apply(const Put& put) { order = FromJson<T>(put.json).value(); }

  T order = {};
};

template <typename T>
struct InSnapshot : Grain<PlaceApi> {
  Status On(const Put& put) {
    journal.Record(put);
    return journal.Save();
  }
  std::string On(const Get&) { return ToJson(journal->order).value(); }

  Journal<Snapshot<T>, Put> journal{this, {.snapshot_every = 1}};
};

template <typename T>
struct InEvent : Grain<PlaceApi> {
  Status On(const Put& put) {
    history.Record(FromJson<T>(put.json).value());
    return count.Save();
  }
  StatusOr<std::string> On(const Get&) {
    const auto events = history.Read();
    return events.ok() ? ToJson(events->at(0).event) : events.status();
  }

  State<int64_t> count{this};
  History<T> history{this};
};

template <typename T>
struct InboxApi
    : Protocol<Confirmation(Batch<T>), Confirmation(Batch<Recorded<T>>), std::string(Get)> {
  static constexpr std::string_view kKind = "inbox";
};

// Messages wait until the release that reads them runs.
template <typename T>
struct Inbox : Grain<InboxApi<T>> {
  explicit Inbox(bool is_of_reader) : is_open(is_of_reader) {}

  StatusOr<Confirmation> On(const Batch<T>& batch) {
    if (!is_open) return absl::UnavailableError("closed");
    return marks.SaveThen(
        marks->Apply(batch, [&](const T& order) { last = ToJson(order).value(); }));
  }
  StatusOr<Confirmation> On(const Batch<Recorded<T>>& batch) {
    if (!is_open) return absl::UnavailableError("closed");
    return marks.SaveThen(marks->Apply(batch, [&](const Recorded<T>& recorded) {
      if (recorded.key == "a") last = ToJson(recorded.event).value();
    }));
  }
  std::string On(const Get&) { return last; }

  const bool is_open;
  std::string last;
  State<Marks> marks{this};
};

template <typename T>
struct SenderApi : Protocol<T(Echo), void(Put), std::string(GetRefusal)> {
  static constexpr std::string_view kKind = "sender";
};

template <typename T>
struct Sender : Grain<SenderApi<T>> {
  StatusOr<T> On(const Echo& echo) {
    if (++*count > 1) return absl::InternalError("the call has run again");
    return count.SaveThen(FromJson<T>(echo.json).value());
  }
  Status On(const Put& put, Context& context) {
    count.Send(context.Grain<InboxApi<T>>("outbox"), FromJson<T>(put.json).value());
    return count.Save();
  }
  std::string On(const GetRefusal&) { return count.stats().last_error.ToString(); }

  StateWithOutbox<int64_t, T> count{this};
};

// `off` names an option that the release lacks.
template <typename T>
std::vector<HostedKind> KindsWithDescriptions(const std::string& off = "indexes") {
  const bool keeps_events = off != "keep_events";
  GrainOptions state{.activate_tries = 1, .keep_json = off != "keep_json"};
  if (off.empty()) state.indexes = {{"field_added.a"}};
  return {
      KindOf<InState<T>>(state),
      KindOf<InSnapshot<T>>({.kind = "snapshot", .activate_tries = 1, .keep_events = keeps_events}),
      KindOf<InEvent<T>>({.kind = "event", .activate_tries = 1, .keep_events = keeps_events})};
}

template <typename T>
Projection ToInbox() {
  return ProjectToGrain<InboxApi<T>, T>({.name = "inbox", .kind = "event", .poll_every = 1s},
                                        "projection");
}

template <typename T>
std::vector<HostedKind> Program(bool reads, const std::string& off = "indexes") {
  std::vector<HostedKind> kinds = KindsWithDescriptions<T>(off);
  kinds.insert(kinds.end(), {KindOf<Inbox<T>>({}, reads),
                             KindOf<Sender<T>>({.keep_replies = off == "keep_replies" ? 0h : 24h}),
                             SchedulesKind(), ToInbox<T>()});
  return kinds;
}

using Places = std::map<std::string, std::string>;

constexpr const char* kDescribedPlaces[] = {"state", "snapshot", "event"};

class Releases {
 public:
  explicit Releases(std::vector<HostedKind> first) : cluster_(std::move(first)) { Describe(); }

  void Deploy(std::vector<HostedKind> program, bool keeps_last_node) {
    cluster_.Deploy(std::move(program), keeps_last_node);
    Describe();
  }

  // Returns the places that have refused.
  template <typename T>
  Places Write(const std::string& json) {
    json_ = json;
    Places refused;
    const auto note = [&](const std::string& place, const Status& written) {
      if (!written.ok()) refused[place] = "refused: " + written.ToString();
    };
    for (const char* place : kDescribedPlaces)
      note(place, system().Grain<PlaceApi>("a", place).Ask(Put{json}));
    note("outbox", system().Grain<SenderApi<T>>("outbox").Ask(Put{json}));
    note("reply", Repeat<T>().status());
    EXPECT_TRUE(system()
                    .Send<T>("jobs", {.delivery = DeliveryMode::kDurable})
                    .value()
                    .Send(FromJson<T>(json).value())
                    .Wait()
                    .accepted());
    return refused;
  }

  // Returns what each place shows.
  template <typename T>
  Places Read(const Condition& condition) {
    cluster_.RunFor(90s);
    Places seen;
    for (const char* place : kDescribedPlaces)
      seen[place] = Shown(system().Grain<PlaceApi>("a", place).Ask(Get{}));
    seen["reply"] = Shown(Repeat<T>());
    seen["outbox"] =
        InInbox<T>("outbox", system().Grain<SenderApi<T>>("outbox").Ask(GetRefusal{}).value());
    seen["projection"] =
        InInbox<T>("projection", ToInbox<T>().Progress(system()).value().front().error.ToString());
    seen["queue"] = FromQueue<T>();
    const auto page = Query<PlaceApi, T>(system(), {.where = {condition}});
    seen["JSON"] = !page.ok()           ? Shown<T>(page.status())
                   : page->rows.empty() ? "no row"
                                        : Shown<T>(page->rows.front().value);
    return seen;
  }

 private:
  System& system() { return cluster_.system(); }

  // Some grain of each kind is activated, unless an option is missing.
  void Describe() {
    for (const char* place : {"state", "snapshot"})
      system().Grain<PlaceApi>("other", place).Ask(Get{}).IgnoreError();
    system().Grain<PlaceApi>("other", "event").Ask(Put{"{}"}).IgnoreError();
  }

  template <typename T>
  StatusOr<T> Repeat() {
    const HeaderScope key({{kIdempotencyKeyHeader, "one"}});
    return system().Grain<SenderApi<T>>("reply").Ask(Echo{json_});
  }

  template <typename T>
  std::string InInbox(const std::string& key, const std::string& refusal) {
    const std::string last = Shown(system().Grain<InboxApi<T>>(key).Ask(Get{}));
    return last.empty() ? "refused: " + refusal : last;
  }

  template <typename T>
  std::string FromQueue() {
    const auto jobs = system().Receive<T>("jobs", {.delivery = DeliveryMode::kDurable}).value();
    const StatusOr<T> job = jobs.Receive(10min);
    if (job.ok()) return Shown(job);
    const std::vector<std::string> lines = cluster_.log();
    const auto line = std::ranges::find_if(
        lines, [](const std::string& text) { return text.find("=jobs") != text.npos; });
    return "refused: " + (line == lines.end() ? job.status().ToString() : *line);
  }

  Deployments cluster_;
  std::string json_;
};

using Old = before::Order;
using Skipped = after::OrderWith<between::FieldReplaced>;
using New = after::Order;

template <typename Writer, typename Reader>
Places Hand(Releases& releases, const std::string& member, const Reading& reading,
            const std::string& order) {
  EXPECT_THAT(releases.Write<Writer>(absl::StrCat("{\"", member, "\":", reading.written, "}")),
              ::testing::IsEmpty());
  if (order == "Skipped")
    releases.Deploy(KindsWithDescriptions<Skipped>(), /*keeps_last_node=*/false);
  releases.Deploy(Program<Reader>(/*reads=*/true), order.starts_with("Mixed"));
  return releases.Read<Reader>({member + "." + reading.field, Is::kEqual, reading.equals});
}

void ExpectCell(const std::string& place, const std::string& seen, const std::string& member,
                const Reading& reading) {
  if (reading.read.starts_with('{')) {
    EXPECT_THAT(seen, HasSubstr(absl::StrCat("\"", member, "\":", reading.read))) << place;
  } else if (place != "JSON" ||
             seen != "no row") {  // no value that the reader can read meets the condition
    EXPECT_THAT(seen, AllOf(StartsWith("refused"), HasSubstr(reading.read))) << place;
  }
}

class ChangesTest : public ::testing::TestWithParam<Cell> {};

TEST_P(ChangesTest, EachPlaceGivesTheRightValueOrNamesTheCause) {
  const auto& [index, order] = GetParam();
  const Change& change = kChanges[index];
  const bool is_backward = order.ends_with("Rollback");
  const Reading& reading = is_backward ? change.backward : change.forward;
  Releases releases(Program<Old>(/*reads=*/false));
  if (is_backward) releases.Deploy(Program<New>(/*reads=*/false), /*keeps_last_node=*/false);

  const auto seen = is_backward ? Hand<New, Old>(releases, change.name, reading, order)
                                : Hand<Old, New>(releases, change.name, reading, order);

  ASSERT_EQ(seen.size(), 8U);
  for (const auto& [place, text] : seen) ExpectCell(place, text, change.name, reading);
}

INSTANTIATE_TEST_SUITE_P(All, ChangesTest, CellsOf(kChanges), NamesOf(kChanges));

class SwitchesTest : public ::testing::TestWithParam<Cell> {};

// Data also sleeps through a release that lacks the option.
TEST_P(SwitchesTest, EachPlaceGivesTheRightValueOrNamesTheOption) {
  const auto& [index, order] = GetParam();
  const Switch& option = kSwitches[index];
  const Reading same{R"({"a":1})", R"({"a":1})"};
  Releases releases(Program<Old>(/*reads=*/false, order.ends_with("Upgrade") ? option.name : ""));
  const Places refused = releases.Write<Old>(R"({"field_added":{"a":1}})");
  if (order == "Skipped") releases.Deploy(Program<Old>(/*reads=*/false, option.name), false);
  const bool reader_lacks = order.ends_with("Rollback");
  releases.Deploy(Program<Old>(/*reads=*/true, reader_lacks ? option.name : ""),
                  order.starts_with("Mixed"));

  Places seen = releases.Read<Old>({"field_added.a", Is::kEqual, 1});

  if (refused.contains("event")) seen.erase("projection");  // which has nothing to read
  for (const auto& [place, text] : seen) {
    const bool is_refused =
        (order.ends_with("Upgrade") && std::ranges::count(option.unwritten, place) != 0) ||
        (reader_lacks && std::ranges::count(option.unread, place) != 0);
    ExpectCell(place, refused.contains(place) ? refused.at(place) : text, "field_added",
               is_refused ? Reading{"", option.name} : same);
  }
}

INSTANTIATE_TEST_SUITE_P(All, SwitchesTest, CellsOf(kSwitches), NamesOf(kSwitches));

}  // namespace quern::changes_test
