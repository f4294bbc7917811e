// A part that the runtime does not know.

#include "rig.h"
#include "schedule/wake_up.h"

namespace quern::record_test::own_part {

// Stores a prepared count, which becomes that of the state when the grain is woken.
class Prepared final : public internal::RecordPart {
 public:
  Prepared(GrainBase* grain, State<Tally>& state) : RecordPart(grain, "prepared"), state_(state) {}

  Status Prepare(int64_t count) {
    return Commit({.apply = [this, count] { set_head(std::to_string(count)); }, .adds_work = true});
  }

  Status Load() override { return {}; }
  std::optional<WallTime> HasWork() const override {
    return head().empty() ? std::nullopt : std::optional(due_);
  }
  StatusOr<bool> ArrangeWakeUp(bool in_commit) override {
    return schedule::ArrangeWakeUp(own_.system(), own_.id(), in_commit);
  }
  Status OnWake(bool /*is_busy*/) override {
    if (head().empty()) return {};
    state_->count = std::stoll(std::string(head()));
    commits_ = true;
    return state_.Save();
  }
  StatusOr<internal::PartChange> Collect(bool /*clears*/) override {
    if (!std::exchange(commits_, false)) return internal::PartChange();
    return internal::PartChange{[this] { set_head(""); }};
  }

 private:
  State<Tally>& state_;
  const internal::OwnActivation own_ = internal::OwnActivation::Get().value();
  const WallTime due_ = own_.system().clock().WallNow() + 20s;
  bool commits_ = false;
};

struct WithPart : OnlyState {
  Prepared prepared{grain, state};
};

int64_t CountOf(const StoredState& stored) {
  Tally tally;
  EXPECT_THAT(
      Codec<Tally>::Decode(internal::DecodeRecord(stored.snapshot).value().value.bytes, &tally),
      IsOk());
  return tally.count;
}

TEST_P(RecordTest, ANewPartSurvivesACrashWakesItsGrainAndCommits) {
  Start<WithPart>();
  ASSERT_THAT(In<WithPart>([](WithPart& m) {
                m.state->count = 1;
                EXPECT_THAT(m.state.Save(), IsOk());
                m.state->count = -1;  // a part that commits alone must not store this
                return m.prepared.Prepare(7);
              }),
              IsOk());
  const StoredState prepared = Stored();
  EXPECT_EQ(CountOf(prepared), 1);
  EXPECT_EQ(prepared.snapshot.schema_version, 1'000'000'002) << "which older versions refuse";

  Start<OnlyState>();
  EXPECT_THAT(Ask(0), StatusIs(Code::kFailedPrecondition, HasSubstr("the part \"prepared\"")));
  EXPECT_EQ(Stored().snapshot.data, prepared.snapshot.data);

  Start<WithPart>();
  system_->RunFor(40s);
  EXPECT_EQ(CountOf(Stored()), 7);
  EXPECT_EQ(Stored().snapshot.schema_version, 1);
}

}  // namespace quern::record_test::own_part
