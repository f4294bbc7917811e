#include "wire_fuzz.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <set>
#include <string>
#include <utility>

#include "quern/runtime/check.h"
#include "quern/testing/virtual_time.h"
#include "wire/switchboard.h"

namespace quern::channel {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kOutletId = 1;
constexpr uint64_t kInletId = 2;
constexpr uint64_t kPeerEndId = 3;
constexpr size_t kBuffer = 6;
constexpr size_t kPacketBytes = 64;  // so that small values travel in chunks

using Fields = std::array<uint8_t, 12>;

enum class Operation : uint8_t {
  kPacket,  // the bytes are a frame
  kOpen,    // they are the fields of a frame that fits the flow, which random bytes seldom do
  kData,
  kState,
  kSend,
  kReceive,
  kWait,
  kMember,
  kCount,
};

template <typename Base, uint64_t kId>
class FakeEnd : public Base {
 public:
  const std::string& name() const override { return name_; }
  const std::string& type_name() const override { return name_; }
  uint64_t id() const override { return kId; }
  void Bind(std::function<void()>) override {}
  void Unbind() override {}
  EndState state() const override { return {}; }

 private:
  const std::string name_ = "x";
};

struct FakeOutlet final : FakeEnd<Outlet, kOutletId> {
  const SendOptions& options() const override { return send_options; }
  internal::Sign sign() const override { return {}; }
  void SetReceivers(size_t, std::optional<CloseReason>) override {}
  size_t Take(size_t, std::vector<Outgoing>* out) override {
    for (Outgoing& value : queue) {
      QUERN_CHECK(taken.insert(value.sequence).second);
      out->push_back(std::move(value));
    }
    unfreed += queue.size();
    return std::exchange(queue, {}).size();
  }
  void Free(size_t count, size_t) override {
    QUERN_CHECK(count <= unfreed);
    unfreed -= count;
  }
  void SetFull(bool) override {}
  Requests TakeRequests() override { return {.room = taken.size() == 1, .withdrawal = true}; }
  bool IsWithdrawn(const Outgoing& value) const override { return value.bytes.size() == 17; }
  void Finish(std::span<Outgoing> values, const Verdict& verdict) override {
    QUERN_CHECK(verdict.status.ok() == (verdict.outcome == SendOutcome::kAccepted));
    for (const Outgoing& value : values) QUERN_CHECK(taken.erase(value.sequence) == 1);
    if (verdict.status.ok()) accepted += values.size();
  }
  void GiveBack(std::span<Outgoing> values) override {
    for (const Outgoing& value : values) QUERN_CHECK(taken.erase(value.sequence) == 1);
    Free(values.size(), 0);
  }

  SendOptions send_options;
  std::deque<Outgoing> queue;
  std::set<uint64_t> taken;
  size_t unfreed = 0;
  size_t accepted = 0;
};

struct FakeInlet final : FakeEnd<Inlet, kInletId> {
  size_t Unread() const override { return 0; }
  const ReceiveOptions& options() const override { return receive_options; }
  size_t Room(size_t) override { return kBuffer - buffer.size(); }
  size_t RoomBytes() const override { return 1000; }
  Offered Offer(std::span<const Incoming> values, size_t) override {
    Offered offered;
    for (const Incoming& value : values.first(std::min(values.size(), Room(0)))) {
      if (value.bytes.size() == 13) return {offered.taken, absl::DataLossError("unlucky")};
      buffer.push_back(value.ticket);
      ++offered.taken;
      ++accepted;
    }
    return offered;
  }
  void TakeHandled(std::vector<Handled>* out) override { *out = std::exchange(handled, {}); }
  std::vector<uint64_t> TakeBack() override { return {}; }
  bool TakeDemand() override { return false; }
  void SetContended(bool) override {}
  void SetSenders(size_t, std::optional<CloseReason>) override {}
  std::shared_ptr<InletMemory> Exchange(std::shared_ptr<InletMemory>) override { return nullptr; }

  ReceiveOptions receive_options{.buffer = kBuffer};
  std::deque<uint64_t> buffer;  // of tickets
  std::vector<Handled> handled;
  size_t accepted = 0;
};

class Trial final : gossip::ExtensionPort, Switchboard::Front {
 public:
  explicit Trial(uint8_t options) {
    self_.id.bytes.fill('a');
    peer_.id.bytes.fill('b');
    SetPeerListed(true);
    board_.emplace(static_cast<ExtensionPort&>(*this), static_cast<Front&>(*this));
    outlet_->send_options = {.delivery = static_cast<DeliveryMode>(options % 3),
                             .choice = static_cast<ReceiverChoice>(options / 3 % 4)};
    board_->AddInlet(inlet_);
    board_->AddOutlet(outlet_);
  }

  void Step(Operation operation, std::string_view bytes) {
    Fields f{};
    std::copy_n(bytes.begin(), std::min(bytes.size(), f.size()), f.begin());
    if (operation == Operation::kPacket) board_->OnPacket(peer_.id, bytes);
    if (operation == Operation::kOpen) Deliver(OpenOrClose(f));
    if (operation == Operation::kData) Deliver(Data(f));
    if (operation == Operation::kState) Deliver(State(f));
    if (operation == Operation::kSend) SendValue(f);
    if (operation == Operation::kReceive) ReceiveValue(f);
    if (operation == Operation::kMember) ChangeMember(f);
    time_.RunFor(operation == Operation::kWait ? f[0] * f[1] * 200us : 1us);
  }

  size_t End() {
    board_->Stop(absl::CancelledError("the end"), /*farewell=*/true);
    QUERN_CHECK(outlet_->taken.empty() && outlet_->unfreed == 0);
    return outlet_->accepted + inlet_->accepted;
  }

 private:
  void Deliver(const v1::Frame& frame) { board_->OnPacket(peer_.id, frame.SerializeAsString()); }

  // Returns a number that is right three times out of four, and close to it otherwise.
  static uint64_t Near(uint64_t right, uint8_t field) {
    return field < 192 ? right : right + field % 8 - 4;
  }

  v1::Frame OpenOrClose(const Fields& f) const {
    v1::Frame frame;
    frame.set_sender(kPeerEndId + f[0] % 2);
    frame.set_receiver(kInletId);
    frame.set_flow(Near(state_.flow(), f[1]));
    if (f[2] > 224) {
      frame.mutable_close()->mutable_reason()->set_code(f[3]);
      return frame;
    }
    v1::Open& open = *frame.mutable_open();
    open.set_channel("x");
    open.set_type("x");
    open.set_acknowledged(f[3] % 2 == 1);
    open.set_deduplicated(f[4] % 2 == 1);
    Write(Demand{f[5], f[6]}, open.mutable_demand());
    return frame;
  }

  v1::Frame Data(const Fields& f) const {
    v1::Frame frame = state_;
    v1::Data& data = *frame.mutable_data();
    data.set_round(static_cast<uint32_t>(Near(state_.state().round(), f[0])));
    data.set_before(Near(state_.state().accepted(), f[1]));
    data.set_offset(Near(state_.state().offset(), f[2]));
    data.set_answer(true);
    data.set_floor(f[3] % 8);
    data.set_done(Near(state_.state().done(), f[3]));
    data.set_stamp_us(static_cast<int64_t>(Near(state_.state().stamp_us(), f[4])));
    for (int i = 0; i < f[5] % 4; ++i) {
      data.add_sizes(f[6] % 32);
      data.add_sequences((f[7] + i) % 16);
      data.add_redelivered(false);
      data.add_remaining_us(f[8] % 2 == 0 ? 0 : f[8]);
    }
    data.set_payload(std::string(f[9] < 128 ? (f[5] % 4) * (f[6] % 32) : f[9] % 16, 'v'));
    Write(Demand{f[10], f[11]}, data.mutable_demand());
    return frame;
  }

  v1::Frame State(const Fields& f) {
    const v1::Data& data = request_.data();
    v1::Frame frame = request_;
    frame.set_token(Near(7, f[0]));
    v1::State& state = *frame.mutable_state();
    state.set_version(Near(++version_, f[1]));
    state.set_phase(static_cast<v1::State::Phase>(Near(v1::State::PHASE_OPEN, f[2]) % 4));
    state.set_round(static_cast<uint32_t>(Near(data.round(), f[3])));
    if (f[4] % 2 == 1) state.mutable_rejection()->set_code(f[4]);
    if (f[4] % 4 > 1) state.mutable_reason()->set_code(f[4] / 4);
    state.set_accepted(Near(data.before() + f[5] % (data.sizes_size() + 1), f[5]));
    state.set_done(Near(state.accepted(), f[6]));
    state.set_offset(Near(data.offset(), f[7]));
    state.set_slots(f[8] % 8);
    state.set_bytes(f[9] * 2);
    state.set_stamp_us(static_cast<int64_t>(uint64_t{f[10]} << (f[10] % 58)));
    if (f[11] > 128) {
      v1::State::Failure& failure = *state.add_failures();
      failure.set_position(Near(state.done(), f[11]));
      failure.mutable_error()->set_code(f[11] % 4);
    }
    return frame;
  }

  void SendValue(const Fields& f) {
    outlet_->queue.push_back({.bytes = std::string(f[0] % 2 == 0 ? f[1] % 16 : f[1], 'v'),
                              .deadline = f[2] < 128 ? kNever : TimeAfter(time_.Now(), f[3] * 1ms),
                              .key_hash = f[4],
                              .sequence = ++sequence_});
    board_->Wake(kOutletId);
  }

  void ReceiveValue(const Fields& f) {
    if (inlet_->buffer.empty()) return;
    const Status result = f[0] < 192 ? Status() : absl::AbortedError("no");
    if (inlet_->buffer.front() != 0) inlet_->handled.push_back({inlet_->buffer.front(), result});
    inlet_->buffer.pop_front();
    board_->Wake(kInletId);
  }

  void ChangeMember(const Fields& f) {
    if (f[0] % 2 == 0) return board_->OnPeerReset(peer_.id);
    peer_.state = f[1] < 128 ? gossip::MemberState::kAlive : gossip::MemberState(f[1] % 4);
    SetPeerListed(f[2] < 192);
    board_->OnMemberChange(peer_);
  }

  void SetPeerListed(bool listed) {
    peer_.metadata = {};
    if (listed) peer_.metadata.Set(Prefixed(Registry::KeyOf("x", kPeerEndId)), "x").IgnoreError();
  }

  static std::string Prefixed(std::string_view key) {
    return std::string(gossip::MetadataPrefixOf(gossip::ExtensionId::kChannels)).append(key);
  }

  // ---- ExtensionPort and Front

  Executor& executor() override { return *executor_; }
  const Clock& clock() const override { return time_; }
  Random& random() override { return *random_; }
  const gossip::Member& self() const override { return self_; }
  const gossip::Member* Find(const MemberId& id) const override {
    return id == self_.id ? &self_ : &peer_;
  }
  std::vector<const gossip::Member*> LivePeers() const override { return {&peer_}; }
  size_t packet_bytes_max() const override { return kPacketBytes; }
  Status Send(const MemberId&, std::string_view bytes) override {
    v1::Frame frame;
    QUERN_CHECK(frame.ParseFromString(std::string(bytes)));
    if (!frame.has_state()) {
      request_ = std::move(frame);
    } else if (frame.state().version() > 0) {
      state_ = std::move(frame);
    }
    return absl::OkStatus();
  }
  void Call(const MemberId&, std::string_view, Duration, OnReply) override {}
  Status Broadcast(std::string_view) override { return absl::OkStatus(); }
  Status SetMetadata(std::string_view key, gossip::MetadataValue value) override {
    executor_->Post([this] { board_->OnMemberChange(self_); });
    return self_.metadata.Set(Prefixed(key), std::move(value));
  }
  void EraseMetadata(std::string_view) override {}
  void FlushMetadata() override {}
  void Report(std::string_view, std::string_view, std::string_view) override {}
  void OnMember(const gossip::Member&) override {}
  void OnUnlisted(const Inlet&) override {}
  void OnSnapshot(WireSnapshot) override {}

  testing::VirtualTime time_;
  const std::unique_ptr<testing::VirtualExecutor> executor_ = time_.NewExecutor();
  const std::unique_ptr<Random> random_ = SeededRandom(1);
  gossip::Member self_{.name = "a"};
  gossip::Member peer_{.name = "b"};
  const std::shared_ptr<FakeOutlet> outlet_ = std::make_shared<FakeOutlet>();
  const std::shared_ptr<FakeInlet> inlet_ = std::make_shared<FakeInlet>();
  std::optional<Switchboard> board_;
  v1::Frame request_;  // the last frames that the member has sent
  v1::Frame state_;
  uint64_t version_ = 0;
  uint64_t sequence_ = 0;
};

}  // namespace

// The first byte chooses the options. Each step is an operation, a length, and so many bytes.
size_t FuzzWire(std::string_view input) {
  if (input.empty()) return 0;
  Trial trial(input[0]);
  for (input.remove_prefix(1); input.size() >= 2;) {
    const auto operation = static_cast<Operation>(static_cast<uint8_t>(input[0]) %
                                                  static_cast<uint8_t>(Operation::kCount));
    const size_t length = static_cast<uint8_t>(input[1]);
    const std::string_view bytes =
        input.substr(2, operation == Operation::kPacket ? length : length % 16);
    trial.Step(operation, bytes);
    input.remove_prefix(2 + bytes.size());
  }
  return trial.End();
}

}  // namespace quern::channel
