// Crosses a state or a journal, an outbox, keys, and waiting or held saves, with a crash at each write.

#include <numeric>

#include "quern/runtime/journal.h"
#include "rig.h"

namespace quern::record_test::crash {

struct Count {
  int64_t count = 0;
  void Apply(const Call& /*call*/) { ++count; }
};
struct WithState {
  void Add(int64_t number) {
    ++state->count;
    history.Record(Call{number});
  }
  size_t events() const { return history.Read().value().size(); }

  GrainBase* grain;
  State<Count> state{grain};
  History<Call> history{grain};
  StoredMap<int64_t, std::string> map{grain, "map"};
};
struct WithJournal {
  void Add(int64_t number) { state.Record(Call{number}); }
  size_t events() const { return state.Read().value().size(); }

  GrainBase* grain;
  Journal<Count, Call> state{grain};
  StoredMap<int64_t, std::string> map{grain, "map"};
};
template <typename Members>
struct AndOutbox : Members {
  Outbox<Letter> outbox{this->grain};
};

struct Variant {
  bool has_key;
  bool is_held;
};

constexpr int64_t kCalls = 3;
constexpr size_t kPadding = 400;  // the map and the outbox grow into rows within these calls

class RecordCrashTest : public Rig {
 protected:
  template <typename Members>
  void CrashAtEachWrite() {
    for (const Variant variant :
         {Variant{false, false}, {false, true}, {true, false}, {true, true}}) {
      const GrainOptions options{
          .keep_replies = 1h, .keep_events = true, .keep_json = variant.is_held};
      Start<Members>(options);
      SetHandler<Members>(variant);
      int crashes = 0;
      for (bool has_crashed = true; has_crashed; ++crashes) {
        key_ = std::to_string(starts_);
        store_.CrashAt(crashes / 2 + 1, /*is_applied=*/crashes % 2 == 1);
        const int64_t answered = CallUntilCrash(variant);
        has_crashed = store_.has_crashed();
        Start<Members>(options);
        ExpectRecovery<Members>(variant, answered);
        ASSERT_FALSE(HasFailure())
            << "key " << variant.has_key << ", held " << variant.is_held << ", crash " << crashes;
      }
      EXPECT_GT(crashes, 2 * kCalls);
    }
  }

  template <typename Members>
  void SetHandler(Variant variant) {
    OnCall<Members>([this, variant](Members& m, int64_t number) {
      m.Add(number);
      m.map.Set(number, std::string(kPadding, 'v'));
      if constexpr (requires { m.outbox; })
        m.outbox.Send(inbox(), Letter{number, std::string(kPadding, 'm')});
      return variant.is_held ? m.state.ReplyWhenSaved(m.state->count)
                             : m.state.SaveThen(m.state->count);
    });
  }

  // Returns the number of calls that were answered.
  int64_t CallUntilCrash(Variant variant) {
    inbox_.is_open = false;
    int64_t answered = 0;
    while (answered < kCalls &&
           (variant.has_key ? AskWithKey(answered + 1) : Ask(answered + 1)).ok())
      ++answered;
    inbox_.is_open = true;
    if (!store_.has_crashed()) system_->RunFor(3s);
    return answered;
  }

  template <typename Members>
  void ExpectRecovery(Variant variant, int64_t answered) {
    constexpr bool kSends = requires(Members& m) { m.outbox; };
    if (kSends) system_->RunFor(60s);
    const std::vector<int64_t> arrived =
        inbox().Ask(Call{}).value();  // before any call of the subject
    int64_t count = -1;
    ASSERT_THAT(In<Members>([&](Members& m) {
                  count = m.state->count;
                  EXPECT_EQ(m.events(), count);
                  EXPECT_EQ(m.map.size(), count);
                  return Status();
                }),
                IsOk());
    EXPECT_THAT(count, ::testing::AnyOf(answered, answered + 1));
    std::vector<int64_t> expected(kSends ? count : 0);
    std::iota(expected.begin(), expected.end(), 1);
    EXPECT_EQ(arrived, expected);
    for (int64_t number = 1; variant.has_key && number <= kCalls; ++number) {
      EXPECT_THAT(AskWithKey(number), IsOkAndHolds(number));
    }
    system_->RunFor(3s);
  }
};
INSTANTIATE_TEST_SUITE_P(Stores, RecordCrashTest,
                         ::testing::Values("Memory", "Sqlite", "Postgres", "Own"), StoreName);

TEST_P(RecordCrashTest, AStateKeepsAllPartsOrNone) { CrashAtEachWrite<WithState>(); }
TEST_P(RecordCrashTest, AJournalKeepsAllPartsOrNone) { CrashAtEachWrite<WithJournal>(); }
TEST_P(RecordCrashTest, AStateWithAnOutboxKeepsAllPartsOrNone) {
  CrashAtEachWrite<AndOutbox<WithState>>();
}
TEST_P(RecordCrashTest, AJournalWithAnOutboxKeepsAllPartsOrNone) {
  CrashAtEachWrite<AndOutbox<WithJournal>>();
}

}  // namespace quern::record_test::crash
