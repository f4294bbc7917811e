// A store of the program's own gets the writes that it got from commit 0d90d340, byte for byte.
// data/snapshots has the property "writes" of each case, as that commit reported it.

#include <quern/outbox.h>
#include <quern/quern.h>
#include <quern/runtime/call_headers.h>
#include <quern/runtime/header_scope.h>
#include <quern/runtime/journal.h>
#include <quern/testing/step_system.h>

#include <fstream>
#include <optional>
#include <sstream>
#include <string>

#include <gtest/gtest.h>

#include "own_store.h"

namespace pinned {

using namespace std::chrono_literals;

struct Added {
  int64_t cents = 0;
};
struct Sum {
  void Apply(const Added& added) { cents += added.cents; }

  int64_t cents = 0;
  quern::Marks marks;
};

struct SinkApi : quern::Protocol<quern::Confirmation(quern::Batch<Added>)> {
  static constexpr std::string_view kKind = "sink";
};
struct Sink : quern::Grain<SinkApi> {
  // The delay keeps the messages in their outbox during the following calls.
  quern::Confirmation On(const quern::Batch<Added>& batch, quern::Context& context) {
    context.Sleep(2500ms).IgnoreError();
    return marks.Apply(batch, [](const Added&) {});
  }
  quern::Marks marks;
};

// The words name what the handler does. A state skips those that it does not offer.
struct Steps {
  std::string words;
};
struct KeeperApi : quern::Protocol<std::string(Steps)> {
  static constexpr std::string_view kKind = "keeper";
};

using Plain = quern::State<Sum>;
using Sourced = quern::Journal<Sum, Added>;
using Sending = quern::StateWithOutbox<Sum, Added>;

template <typename S>
class Keeper : public quern::Grain<KeeperApi> {
 public:
  explicit Keeper(bool events) {
    if (events && !std::same_as<S, Sourced>) history_.emplace(this);
  }

  quern::StatusOr<std::string> On(const Steps& steps, quern::Context& context) {
    std::istringstream words(steps.words);
    for (std::string word; words >> word;) {
      if (quern::Status done = Do(word, context); !done.ok()) return done;
    }
    return std::to_string(sum_->cents) + (sum_.exists() ? "" : " absent");
  }

 private:
  static auto Version() {
    if constexpr (std::same_as<S, Sourced>) {
      return quern::JournalOptions{.snapshot_every = 3, .schema_version = 2};
    } else {
      return uint32_t{2};
    }
  }

  quern::Status Do(const std::string& word, quern::Context& context) {
    if (word == "save") return sum_.Save();
    if (word == "soon") return sum_.SaveSoon();
    if (word == "await") return sum_.AwaitSaved();
    if (word == "refuse") return absl::OutOfRangeError("no");
    if (word == "end") DeactivateSoon();
    if constexpr (std::same_as<S, Sending>) {
      if (word == "send") sum_.Send(context.Grain<SinkApi>("s"), Added{sum_->cents});
    } else {
      if (word == "mark") sum_.set_mark("till\xfe", sum_.mark("till\xfe") + 1);
      if (word == "unmark") sum_.set_mark("till\xfe", 0);
    }
    if constexpr (std::same_as<S, Sourced>) {
      if (word == "add") sum_.Record(Added{1});
      if (word == "trim") sum_.DeleteUpTo(2);
      return {};
    } else {
      return Change(word, context);
    }
  }

  quern::Status Change(const std::string& word, quern::Context& context) {
    if (word == "clear") return sum_.Clear();
    if (word == "add") ++sum_->cents;
    if (word == "add" && history_) history_->Record(Added{1});
    if (word == "trim" && history_) history_->DeleteUpTo(2);
    if (word == "forget") sum_->marks = {};
    if (word == "receive") Receive();
    if (word != "update" && word != "undo") return {};
    return sum_.Update([&](Sum&) {
      return On(Steps{word == "undo" ? "add mark send refuse" : "add mark send"}, context).status();
    });
  }

  // Leaves an open mark, a closed one, and one of a sender that never closes its stream.
  void Receive() {
    using Parcel = quern::delivery::Parcel;
    for (const Parcel& parcel : {Parcel{9, 1, {""}, 50}, Parcel{7, 4, {""}, 60},
                                 Parcel{7, 0, {}, 61}, Parcel{8, 2, {""}}}) {
      (void)sum_->marks.Apply(quern::Batch<Added>{parcel},
                              [&](const Added&) { sum_->cents += 100; });
    }
  }

  S sum_{this, Version()};
  std::optional<quern::History<Added>> history_;
};

// "wait" lets the outbox deliver and trim its messages, and lets the stored replies expire.
constexpr const char* kScript[] = {"add save",
                                   "add mark send save",
                                   "add send soon add soon end",
                                   "look",
                                   "wait",
                                   "undo",
                                   "update",
                                   "add send soon await add",
                                   "wait",
                                   "trim unmark save",
                                   "add save refuse",
                                   "wait",
                                   "receive mark save",
                                   "send clear end",
                                   "look",
                                   "wait",
                                   "receive add save",
                                   "forget send clear",
                                   "wait",
                                   "clear end",
                                   "look"};

class SnapshotCompatTest : public ::testing::TestWithParam<std::string> {
 protected:
  static bool Has(const char* part) { return GetParam().find(part) != std::string::npos; }

  quern::Status HostKeeper() {
    const quern::GrainOptions options{.idle_timeout = quern::kNeverIdle,
                                      .keep_replies = Has("replies") ? 30s : 0s,
                                      .keep_events = Has("events"),
                                      .keep_json = Has("json")};
    if (Has("journal")) return system_.Host<Keeper<Sourced>>(options, true);
    if (Has("outbox")) return system_.Host<Keeper<Sending>>(options, Has("events"));
    return system_.Host<Keeper<Plain>>(options, Has("events"));
  }

  std::string Call(const std::string& words, const std::string& key) {
    const quern::HeaderScope headers(
        {{quern::kIdempotencyKeyHeader, key}, {quern::kCallerHeader, "ann"}});
    const auto reply = system_.Grain<KeeperApi>("k").Ask(Steps{words});
    system_.RunFor(1ms);
    return reply.ok() ? *reply : absl::StatusCodeToString(reply.status().code());
  }

  // Later versions remove expired replies by one more write.
  static void DropRemovalOfReplies(std::ostringstream& log) {
    const std::string text = log.str();
    size_t last = text.rfind("wait\n");
    for (const char* write : {"\n  version", "\n  tombstone"}) {
      if (const size_t at = text.rfind(write); at != text.npos) last = std::max(last, at);
    }
    EXPECT_EQ(text.find("quern.replies", last), text.npos);
    log.str("");
    log << text.substr(0, last + 1);
  }

  std::string Play() {
    std::ostringstream& log = store_.log("keeper");
    int calls = 0;
    for (const std::string words : kScript) {
      log << words << "\n";
      if (words == "wait") {
        system_.RunFor(1min);
        if (Has("replies")) DropRemovalOfReplies(log);
        continue;
      }
      const std::string key = Has("replies") ? std::to_string(++calls) : "";
      const std::string reply = Call(words, key);
      log << "  reply " << reply << "\n";
      if (key.empty()) continue;
      EXPECT_EQ(Call(words, key), reply) << words;
    }
    return log.str();
  }

  OwnStore store_;
  quern::testing::StepSystem system_{{.workers = 1, .system = {.state_store = &store_}}};
};

// Later versions have other digests of a request, in the 22 letters behind the id of its reply.
std::string WithoutDigests(std::string writes) {
  for (size_t at = 0; (at = writes.find("mark quern.replies,", at)) != writes.npos;) {
    for (at = writes.find(',', at) + 1; writes[at] != ' '; at = writes.find(',', at) + 1)
      writes.replace(at + 20, 22, 22, '_');
  }
  return writes;
}

TEST_P(SnapshotCompatTest, AStoreGetsTheSameBytes) {
  std::ostringstream expected;
  expected << std::ifstream(QUERN_COMPAT_SNAPSHOTS "/" + GetParam() + ".txt").rdbuf();
  ASSERT_EQ(HostKeeper(), absl::OkStatus());
  ASSERT_EQ(Call("look", ""), "0 absent");  // an outbox draws its stream before the schedules run
  ASSERT_EQ(system_.Host<Sink>(), absl::OkStatus());
  ASSERT_EQ(quern::HostSchedules(system_), absl::OkStatus());

  const std::string writes = Play();

  RecordProperty("writes", writes);
  EXPECT_EQ(WithoutDigests(writes), WithoutDigests(expected.str()));
}

std::vector<std::string> Combinations() {
  std::vector<std::string> names;
  for (const std::string state :
       {"state", "state_events", "journal_events", "outbox", "outbox_events"}) {
    for (const char* parts : {"", "_json", "_replies", "_replies_json"})
      names.push_back(state + parts);
  }
  return names;
}

INSTANTIATE_TEST_SUITE_P(Each, SnapshotCompatTest, ::testing::ValuesIn(Combinations()),
                         [](const auto& each) { return each.param; });

}  // namespace pinned
