// A durable producer, a consumer with stored marks, a bad network and a failing store, from a seed.
// Only the state machines take part.

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "../../../runtime/test_size.h"
#include "delivery/send_window.h"
#include "delivery/stored_window.h"
#include "quern/delivery/marks.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/random.h"

namespace quern::delivery {
namespace {

using namespace std::chrono_literals;

enum class PlantedBug : uint8_t { kNone, kSendBeforeSave, kMarksNotSaved, kConfirmBeforeSave };

class World {
 public:
  World(uint64_t seed, PlantedBug bug) : random_(SeededRandom(seed)), bug_(bug) { Reopen(); }

  // Returns the first broken promise, or "".
  std::string Run() {
    for (int step = 0; step < 1500 && broken_.empty(); ++step) Step();
    faults_ = false;
    Reopen();
    for (int step = 0; step < 20'000 && !producers_.back().window.empty(); ++step) Step();
    if (!producers_.back().window.empty()) Break("stuck");
    for (const int id : stored_) {
      if (!IsPoison(id) && !IsApplied(id)) Break("lost " + std::to_string(id));
    }
    if (applied_.size() < 10) Break("too few messages to show anything");
    return broken_;
  }

 private:
  struct Producer {
    SendWindow window;
    StoredWindow stored;
    std::map<uint64_t, int> ids = {};  // by sequence number
    uint64_t ask = 0;
    std::optional<Parcel> saving = {};
    bool ended = false;
  };
  struct Packet {
    uint64_t ask = 0;
    Parcel parcel;
    std::optional<StatusOr<Confirmation>> reply;
  };

  static bool IsPoison(int id) { return id % 41 == 0; }
  bool IsApplied(int id) const { return std::ranges::binary_search(applied_, id); }
  bool Fault(uint64_t one_in) { return faults_ && random_->Below(one_in) == 0; }
  void Break(const std::string& what) { broken_ = broken_.empty() ? what : broken_; }

  // The former producer continues, as one on a paused node does.
  void Reopen() {
    store_.Claim(GrainId(kQueueKind, "p"), {}, 1s, [&](StatusOr<ClaimedState> claimed) {
      const SendWindow window({.messages_max = 1 + random_->Below(40), .tries = 2},
                              claimed->exists ? DecodeQueue(claimed->snapshot, "").value()
                                              : Parcel{random_->Next(), 1});
      producers_.push_back({window, StoredWindow(claimed->claim, window)});
    });
    if (producers_.size() > 2) producers_.pop_front();
  }

  void Step() {
    now_ += std::chrono::milliseconds(random_->Below(50));
    if (Fault(100)) Reopen();
    Producer& producer = random_->Below(4) == 0 ? producers_.front() : producers_.back();
    if (!producer.ended) Drive(producer);
    if (packets_.empty() || Fault(3)) return;
    const auto at = packets_.begin() + static_cast<ptrdiff_t>(random_->Below(packets_.size()));
    Packet packet = *at;
    if (!Fault(5)) packets_.erase(at);  // else it arrives twice
    if (Fault(8)) return;
    if (!packet.reply.has_value()) return Consume(std::move(packet));
    for (Producer& asker : producers_) {
      if (asker.ask == packet.ask && !asker.ended) Answer(asker, *packet.reply);
    }
  }

  void Drive(Producer& p) {
    if (faults_ && !p.window.full() && random_->Below(2) == 0) {
      const uint64_t sequence = p.window.Push(std::to_string(++last_id_));
      p.ids[sequence] = last_id_;
      if (bug_ == PlantedBug::kSendBeforeSave) p.window.Release(sequence);
    }
    if (p.saving.has_value() && !Fault(2)) Save(p);
    if (auto record = p.stored.Next(p.window, now_, false)) p.saving = std::move(record);
    if (p.ask != 0 && random_->Below(15) == 0) Answer(p, absl::DeadlineExceededError("late"));
    if (auto parcel = p.window.Next(now_)) packets_.push_back({p.ask = ++last_ask_, *parcel, {}});
  }

  void Save(Producer& p) {
    const Parcel record = *std::exchange(p.saving, std::nullopt);
    StatusOr<StateClaim> saved = absl::UnavailableError("away");
    if (!Fault(10)) {
      store_.Save(p.stored.claim(), EncodeQueue(record, ""), 1s,
                  [&](auto claim) { saved = claim; });
    }
    if (saved.ok()) {
      for (const std::string& message : record.messages) stored_.insert(std::stoi(message));
    }
    if (Fault(100)) saved = absl::DeadlineExceededError("unknown");
    p.ended = !p.stored.OnSaved(saved, p.window, now_).ok();
  }

  void Answer(Producer& p, const StatusOr<Confirmation>& answer) {
    p.ask = 0;
    const uint64_t first = p.window.first();
    const SendWindow::Outcome outcome = p.window.OnAnswer(answer, now_);
    p.ended = p.ended || outcome.superseded;
    for (auto at = p.ids.lower_bound(first); at != p.ids.end(); ++at) {
      if (at->first > outcome.confirmed || IsPoison(at->second) || IsApplied(at->second)) continue;
      Break("false confirmation of " + std::to_string(at->second));
    }
    if (outcome.given_up.has_value() && !IsPoison(std::stoi(outcome.given_up->bytes))) {
      Break("gave up " + outcome.given_up->bytes);
    }
  }

  // Each batch meets a new activation, which has only the stored state. Half of the poison is
  // refused, and the other half crashes it.
  void Consume(Packet packet) {
    Marks marks;
    Codec<Marks>::Decode(marks_, &marks).IgnoreError();
    std::vector<int> effects;
    bool threw = false;
    packet.reply = marks.ApplyEncoded(packet.parcel, [&](std::string_view bytes) {
      const int id = std::stoi(std::string(bytes));
      threw = IsPoison(id) && id % 2 == 0;
      if (IsPoison(id)) return absl::InvalidArgumentError("poison");
      effects.push_back(id);
      return absl::OkStatus();
    });
    if (threw) {
      packet.reply = absl::UnknownError("threw");
    } else if (Fault(10)) {
      if (bug_ != PlantedBug::kConfirmBeforeSave) packet.reply = absl::AbortedError("moved");
    } else {
      if (bug_ != PlantedBug::kMarksNotSaved) Codec<Marks>::Encode(marks, &(marks_ = ""));
      for (const int id : effects) {
        if (!applied_.empty() && id <= applied_.back())
          Break("twice or late: " + std::to_string(id));
        applied_.push_back(id);
      }
    }
    packets_.push_back(std::move(packet));
  }

  const std::unique_ptr<Random> random_;
  const PlantedBug bug_;
  bool faults_ = true;
  Time now_{1s};
  MemoryStateStore store_;
  std::deque<Producer> producers_;
  std::vector<Packet> packets_;
  int last_id_ = 0;
  uint64_t last_ask_ = 0;
  std::set<int> stored_;
  std::string marks_;
  std::vector<int> applied_;
  std::string broken_;
};

TEST(DeliveryPropertyTest, NoLossNoDuplicateAndOrderUnderFaultsOfNetworkStoreAndBothSides) {
  for (uint64_t seed = 1; seed <= Rounds(1000, 100); ++seed) {
    ASSERT_EQ(World(seed, PlantedBug::kNone).Run(), "") << "seed " << seed;
  }
}

TEST(DeliveryPropertyTest, PlantedBugsAreFound) {
  const auto finds = [](PlantedBug bug, std::string_view finding) {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
      if (World(seed, bug).Run().starts_with(finding)) return true;
    }
    return false;
  };

  EXPECT_TRUE(finds(PlantedBug::kSendBeforeSave, "false confirmation"));
  EXPECT_TRUE(finds(PlantedBug::kMarksNotSaved, "twice or late"));
  EXPECT_TRUE(finds(PlantedBug::kConfirmBeforeSave, "false confirmation"));
}

}  // namespace
}  // namespace quern::delivery
