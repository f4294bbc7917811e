// Runs one grain, the subject, on a store of each kind in virtual time. A test passes the code of its handler.

#ifndef QUERN_TESTS_RECORD_RIG_H_
#define QUERN_TESTS_RECORD_RIG_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "../postgres/server.h"
#include "quern/outbox.h"
#include "quern/quern.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/header_scope.h"
#include "quern/runtime/internal/record_format.h"
#include "quern/runtime/memory_state_catalog.h"
#include "quern/runtime/sqlite_state_store.h"
#include "quern/runtime/stored_map.h"
#include "quern/testing/step_system.h"
#include "watched_store.h"

namespace quern::record_test {

using std::chrono_literals::operator""h;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
using Code = absl::StatusCode;
using ::testing::HasSubstr;
using testing::IsOk;
using testing::IsOkAndHolds;
using testing::StatusIs;

struct Call {
  int64_t number = 0;
};
struct SubjectApi : Protocol<int64_t(Call)> {
  static constexpr std::string_view kKind = "subject";
};

// The members of each subject are a struct, so that all share one grain class.
using MakeMembers = std::function<std::shared_ptr<void>(GrainBase*)>;
using Script = std::function<StatusOr<int64_t>(void* members, int64_t number)>;
struct Subject : Grain<SubjectApi> {
  Subject(const MakeMembers* make, const Script* its_script)
      : members((*make)(this)), script(its_script) {}
  StatusOr<int64_t> On(const Call& call) { return (*script)(members.get(), call.number); }

  const std::shared_ptr<void> members;
  const Script* const script;
};

struct Letter {
  int64_t number = 0;
  std::string padding = {};
};
struct InboxApi : Protocol<Confirmation(Batch<Letter>), std::vector<int64_t>(Call)> {
  static constexpr std::string_view kKind = "inbox";
};
struct Received {
  std::vector<int64_t> numbers = {};
  Marks marks = {};
};
struct InboxScene {
  bool is_open = true;
  int batches = 0;
};
struct Inbox : Grain<InboxApi> {
  explicit Inbox(InboxScene* its_scene) : scene(its_scene) {}
  StatusOr<Confirmation> On(const Batch<Letter>& batch) {
    if (!scene->is_open) return absl::UnavailableError("the inbox is closed");
    ++scene->batches;
    const auto add = [&](const Letter& letter) { received->numbers.push_back(letter.number); };
    return received.SaveThen(received->marks.Apply(batch, add));
  }
  std::vector<int64_t> On(const Call&) { return received->numbers; }

  InboxScene* const scene;
  State<Received> received{this};
};

struct Tally {
  int64_t count = 0;
};
struct OnlyState {
  GrainBase* grain;
  State<Tally> state{grain};
};

// The parameter names the store. "Own" is a program's own, which keeps no rows.
class Rig : public ::testing::TestWithParam<std::string> {
 protected:
  Rig() { store_.set_offers_rows(GetParam() != "Own"); }
  ~Rig() override { system_.reset(); }

  // Ends the present process as by a crash, and starts one whose subjects have these members.
  template <typename Members>
  void Start(GrainOptions options = {}) {
    store_.Crash();
    system_.reset();
    store_.Recover();
    make_ = [](GrainBase* grain) { return std::shared_ptr<Members>(new Members{grain}); };
    system_.emplace(testing::StepOptions{
        .seed = ++starts_, .system = {.logger = &NullLogger(), .state_store = &store_}});
    options.activate_tries = 1;
    ASSERT_THAT(system_->Host<Subject>(options, &make_, &script_), IsOk());
    ASSERT_THAT(system_->Host<Inbox>({}, &inbox_), IsOk());
    ASSERT_THAT(HostSchedules(*system_), IsOk());
  }

  template <typename Members>
  void OnCall(std::function<StatusOr<int64_t>(Members&, int64_t)> handler) {
    script_ = [handler](void* members, int64_t number) {
      return handler(*static_cast<Members*>(members), number);
    };
  }

  Ref<SubjectApi> subject() { return system_->Grain<SubjectApi>(key_); }
  Ref<InboxApi> inbox() { return system_->Grain<InboxApi>(key_); }
  StatusOr<int64_t> Ask(int64_t number) { return subject().Ask(Call{number}); }
  StatusOr<int64_t> AskWithKey(int64_t number) {
    const std::string key = std::to_string(number);
    const HeaderScope scope({{kIdempotencyKeyHeader, key}});
    return Ask(number);
  }

  // Runs `code` in a handler of the subject.
  template <typename Members>
  Status In(const std::function<Status(Members&)>& code) {
    const Script former = script_;
    OnCall<Members>([&](Members& members, int64_t) -> StatusOr<int64_t> {
      if (Status result = code(members); !result.ok()) return result;
      return 0;
    });
    Status result = Ask(0).status();
    script_ = former;
    return result;
  }

  // Returns the record of the subject, with its rows folded into it.
  StoredState Stored() {
    return postgres::Begin<StoredState>(
               [&](auto done) { catalog_->Find({"subject", key_}, postgres::kPatience, done); })
        .get()
        .value();
  }

  std::unique_ptr<StateCatalog> Open() {
    if (GetParam() == "Postgres") return server_.emplace().Open();
    if (GetParam() != "Sqlite") return std::make_unique<MemoryStateCatalog>();
    return SqliteStateStore::Open({.path = folder_.path() + "/state.db"}).value();
  }

  TempFolder folder_;
  std::optional<postgres::Server> server_;
  const std::unique_ptr<StateCatalog> catalog_ = Open();
  WatchedStore store_{catalog_->store()};
  std::string key_ = "a";
  InboxScene inbox_;
  MakeMembers make_;
  Script script_;
  uint64_t starts_ = 0;
  std::optional<testing::StepSystem> system_;
};

inline std::string StoreName(const ::testing::TestParamInfo<std::string>& info) {
  return info.param;
}

// These suites run on all stores, on those with rows, and in memory.
class RecordTest : public Rig {};
class RecordRowsTest : public Rig {};
class RecordRulesTest : public Rig {};

}  // namespace quern::record_test

#endif  // QUERN_TESTS_RECORD_RIG_H_
