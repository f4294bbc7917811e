// Crosses each change of the types of events in changes.h with the places that keep a type by its name.

#include <map>
#include <string>
#include <variant>
#include <vector>

#include "changes.h"
#include "deployments.h"
#include "quern/json.h"
#include "quern/outbox.h"
#include "quern/projection.h"
#include "quern/runtime/journal.h"

namespace quern::changes_test::events {

using namespace std::chrono_literals;

struct Add {
  std::string json = {};
};
struct Show {};
struct LogApi : Protocol<void(Add), std::string(Show)> {
  static constexpr std::string_view kKind = "event";
};

template <typename Events>
struct Release;

template <typename... Types>
struct Release<std::variant<Types...>> {
  struct Any {
    std::variant<Types...> event = {};
  };
  static std::string Shown(const std::variant<Types...>& event) {
    return ToJson(Any{event}).value();
  }
  static void Visit(const Add& add, const auto& take) {
    std::visit(take, FromJson<Any>("{\"event\":" + add.json + "}").value().event);
  }

  struct InEvent : Grain<LogApi> {
    Status On(const Add& add) {
      Visit(add, [this](const auto& event) { history.Record(event); });
      return count.Save();
    }
    StatusOr<std::string> On(const Show&) {
      const auto events = history.Read();
      return events.ok() ? StatusOr<std::string>(Shown(events->at(0).event)) : events.status();
    }

    State<int64_t> count{this};
    History<Types...> history{this};
  };

  struct Last {
    void Apply(const std::variant<Types...>& event) { json = Shown(event); }
    std::string json = {};
  };
  struct InJournal : Grain<LogApi> {
    Status On(const Add& add) {
      Visit(add, [this](const auto& event) { journal.Record(event); });
      return journal.Save();
    }
    std::string On(const Show&) { return journal->json; }

    Journal<Last, Types...> journal{this};
  };

  using Projected = Recorded<std::variant<Types...>>;
  struct InboxApi
      : Protocol<Confirmation(Batch<Types>)..., Confirmation(Batch<Projected>), std::string(Show)> {
    static constexpr std::string_view kKind = "inbox";
  };
  // Messages wait until the release that reads them runs.
  struct Inbox : Grain<InboxApi> {
    explicit Inbox(bool is_of_reader) : is_open(is_of_reader) {}

    template <typename T>
    StatusOr<Confirmation> On(const Batch<T>& batch) {
      if (!is_open) return absl::UnavailableError("closed");
      return marks.SaveThen(marks->Apply(batch, [this](const T& message) { Note(message); }));
    }
    std::string On(const Show&) { return last; }
    void Note(const std::variant<Types...>& event) { last = Shown(event); }
    void Note(const Projected& recorded) { last = Shown(recorded.event); }

    const bool is_open;
    std::string last;
    State<Marks> marks{this};
  };

  struct InOutbox : Grain<LogApi> {
    Status On(const Add& add, Context& context) {
      Visit(add, [&](const auto& event) { count.Send(context.Grain<InboxApi>("outbox"), event); });
      return count.Save();
    }
    std::string On(const Show&) { return count.stats().last_error.ToString(); }

    StateWithOutbox<int64_t, Types...> count{this};
  };

  static Projection ToInbox() {
    return ProjectToGrain<InboxApi, Types...>({.name = "inbox", .kind = "event", .poll_every = 1s},
                                              "projection");
  }

  static std::vector<HostedKind> Program(bool reads) {
    return {KindOf<InEvent>({.keep_events = true}),
            KindOf<InJournal>({.kind = "journal", .activate_tries = 1, .keep_events = true}),
            KindOf<InOutbox>({.kind = "outbox", .activate_tries = 1}),
            KindOf<Inbox>({}, reads),
            SchedulesKind(),
            ToInbox()};
  }

  static std::map<std::string, std::string> Read(System& system) {
    const auto show = [](const auto& grain) {
      const StatusOr<std::string> text = grain.Ask(Show{});
      return text.ok() ? *text : "refused: " + text.status().ToString();
    };
    const auto received = [&](const std::string& key, const std::string& refusal) {
      const std::string last = show(system.Grain<InboxApi>(key));
      return last.empty() ? "refused: " + refusal : last;
    };
    return {{"event", show(system.Grain<LogApi>("a"))},
            {"journal", show(system.Grain<LogApi>("a", "journal"))},
            {"outbox", received("outbox", show(system.Grain<LogApi>("a", "outbox")))},
            {"projection",
             received("projection", ToInbox().Progress(system).value().front().error.ToString())}};
  }
};

using Old = Release<before::Events>;
using New = Release<after::Events>;

class EventChangesTest : public ::testing::TestWithParam<Cell> {};

TEST_P(EventChangesTest, EachPlaceGivesTheRightEventOrNamesTheCause) {
  const auto& [index, order] = GetParam();
  const bool is_backward = order.ends_with("Rollback");
  const Reading& reading =
      is_backward ? kEventChanges[index].backward : kEventChanges[index].forward;
  Deployments cluster(Old::Program(/*reads=*/false));
  if (is_backward) cluster.Deploy(New::Program(/*reads=*/false), /*keeps_last_node=*/false);
  const Add for_the_snapshot{R"({"Packed":{"n":0}})"};  // the first save of a Journal has one
  ASSERT_THAT(cluster.system().Grain<LogApi>("a", "journal").Ask(for_the_snapshot),
              testing::IsOk());
  for (const char* kind : {"event", "journal", "outbox"})
    ASSERT_THAT(cluster.system().Grain<LogApi>("a", kind).Ask(Add{reading.written}),
                testing::IsOk());
  if (order == "Skipped") cluster.Deploy({SchedulesKind()}, /*keeps_last_node=*/false);

  cluster.Deploy((is_backward ? Old::Program : New::Program)(/*reads=*/true),
                 order.starts_with("Mixed"));
  cluster.RunFor(90s);

  for (const auto& [place, text] : (is_backward ? Old::Read : New::Read)(cluster.system())) {
    EXPECT_THAT(text, ::testing::HasSubstr(reading.read)) << place;
    EXPECT_EQ(text.starts_with("refused"), !reading.read.starts_with('{')) << place << ": " << text;
  }
}

INSTANTIATE_TEST_SUITE_P(All, EventChangesTest, CellsOf(kEventChanges), NamesOf(kEventChanges));

}  // namespace quern::changes_test::events
