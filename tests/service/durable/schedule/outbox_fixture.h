// The fixture of the tests of StateWithOutbox: one process with grains that send and receive.

#ifndef QUERN_TESTS_CHANNEL_SCHEDULE_OUTBOX_FIXTURE_H_
#define QUERN_TESTS_CHANNEL_SCHEDULE_OUTBOX_FIXTURE_H_

#include "one_process.h"
#include "quern/outbox.h"

namespace quern::schedule_test {

// Runs a function of the test in a handler.
struct Run {};
struct DeskApi : Protocol<void(Run)> {
  static constexpr std::string_view kKind = "desk";
};

using DeskState = StateWithOutbox<std::string, Sold>;
using Script = std::function<Status(DeskState&)>;

struct Desk : Grain<DeskApi> {
  explicit Desk(Script* its_script) : script(its_script) {}
  Status On(const Run&) { return (*script)(text); }

  Script* script;
  DeskState text{this};
};

class OutboxTest : public OneProcess {
 protected:
  OutboxTest() { Start(); }
  ~OutboxTest() override { Crash(); }

  void Host() override {
    ASSERT_THAT(system_->Host<Book>(), testing::IsOk());
    ASSERT_THAT(system_->Host<Desk>({}, &script_), testing::IsOk());
    if (hosts_tills_) {
      ASSERT_THAT(system_->Host<Till>(till_options_), testing::IsOk());
    }
    ASSERT_THAT(HostSchedules(*system_), testing::IsOk());
  }

  Ref<TillApi> till() { return system_->Grain<TillApi>("t"); }
  Ref<BookApi> book(const std::string& key = "main") { return system_->Grain<BookApi>(key); }
  Ref<BookApi> absent() { return system_->Grain<BookApi>("main", "absent"); }

  std::vector<int64_t> Booked(const std::string& key = "main") {
    return book(key).Ask(GetSales{}).value()["t"];
  }

  Status AtDesk(Script script) {
    script_ = std::move(script);
    return system_->Grain<DeskApi>("t").Ask(schedule_test::Run{});
  }
  std::string DeskText() {
    std::string text;
    EXPECT_THAT(AtDesk([&](DeskState& state) {
                  text = state.exists() ? *state : "(none)";
                  return absl::OkStatus();
                }),
                testing::IsOk());
    return text;
  }

  bool hosts_tills_ = true;
  GrainOptions till_options_;
  Script script_;
};

}  // namespace quern::schedule_test

#endif  // QUERN_TESTS_CHANNEL_SCHEDULE_OUTBOX_FIXTURE_H_
