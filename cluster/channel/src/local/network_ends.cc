#include "local/network_ends.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "local/channel_core.h"

namespace quern::channel {
namespace {

// The part that outlets and inlets have in common.
template <typename Interface, typename End>
class EndAdapter : public Interface {
 public:
  explicit EndAdapter(std::shared_ptr<End> end)
      : end_(std::move(end)), core_(*end_->core), type_name_(core_.identity().type.wire_name()) {}

  const std::string& name() const override { return core_.identity().name; }
  const std::string& type_name() const override { return type_name_; }
  uint64_t id() const override { return end_->id; }

 protected:
  const std::shared_ptr<End> end_;
  ChannelCore& core_;

 private:
  const std::string type_name_;
};

class OutletAdapter final : public EndAdapter<Outlet, SendEnd> {
 public:
  using EndAdapter::EndAdapter;

  const SendOptions& options() const override { return end_->options; }
  internal::Sign sign() const override { return core_.identity().type.sign; }

  void Bind(std::function<void()> wake) override {
    NetworkWake shared = std::make_shared<std::function<void()>>(std::move(wake));
    Locked locked(core_);
    end_->wake.swap(shared);
    end_->wakes = end_->outgoing.empty();
    if (!end_->wakes || end_->finished()) locked.Wake(end_->wake);
  }

  void Unbind() override {
    NetworkWake wake;
    Locked locked(core_);
    end_->wake.swap(wake);
    Route(0, std::nullopt, locked);
  }

  EndState state() const override {
    const Locked locked(core_);
    return end_->finished() ? EndState{true, end_->reason} : EndState{};
  }

  void SetReceivers(size_t count, std::optional<CloseReason> reason) override {
    Locked locked(core_);
    Route(count, reason, locked);
  }

  size_t Take(size_t max, std::vector<Outgoing>* out) override {
    const Locked locked(core_);
    const size_t count = std::min(max, end_->outgoing.size());
    for (size_t i = 0; i < count; ++i) {
      auto& parcel = static_cast<Parcel&>(*end_->outgoing.PopFront());
      out->push_back({std::move(parcel.bytes), parcel.deadline, parcel.key_hash, parcel.sequence,
                      std::move(parcel.self)});
    }
    if (count < max) end_->wakes = true;
    return count;
  }

  void Free(size_t count, size_t window) override {
    Locked locked(core_);
    end_->window = end_->remote() ? std::min(window, kChannelBufferMax) : 0;
    core_.queue().Free(*end_, count, locked);
  }

  void SetFull(bool full) override {
    Locked locked(core_);
    end_->full = full && end_->remote();
    core_.queue().Free(*end_, 0, locked);
  }

  Requests TakeRequests() override {
    const Locked locked(core_);
    const bool asked = std::exchange(end_->asks_room, false);
    return {.room = asked || (end_->full && core_.queue().SelectWaitsFor(*end_)),
            .withdrawal = std::exchange(end_->withdraws, false)};
  }

  bool IsWithdrawn(const Outgoing& value) const override {
    // Relaxed is enough: the lock in TakeRequests() has ordered the store before this load.
    return value.receipt != nullptr && value.receipt->withdrawn.load(std::memory_order_relaxed);
  }

  void Finish(std::span<Outgoing> values, const Verdict& verdict) override {
    Locked locked(core_);
    for (const Outgoing& value : values) core_.queue().Settle(*value.receipt, verdict, locked);
  }

  void GiveBack(std::span<Outgoing> values) override {
    if (values.empty()) return;
    Locked locked(core_);
    for (Outgoing& value : std::views::reverse(values)) {
      value.receipt->bytes = std::move(value.bytes);
      core_.queue().GiveBack(std::move(value.receipt), locked);
    }
    core_.queue().Review(locked);
  }

 private:
  void Route(size_t count, const std::optional<CloseReason>& reason, Aftermath& after) {
    SendEnd& end = *end_;
    const size_t before = end.remote_receivers.exchange(count, std::memory_order_relaxed);
    const bool conflicted =
        end.receivers_reason.has_value() && end.receivers_reason->cause == CloseCause::kOtherType;
    if (count > before || conflicted) end.receivers_reason.reset();
    if (reason.has_value()) KeepReason(end.receivers_reason, *reason);
    if (count == 0) {
      end.window = 0;
      end.full = false;
    }
    if (count == 0 || before == 0) core_.queue().Review(after);
  }
};

class InletAdapter final : public EndAdapter<Inlet, ReceiveEnd> {
 public:
  using EndAdapter::EndAdapter;

  const ReceiveOptions& options() const override { return end_->options; }

  void Bind(std::function<void()> wake) override {
    const NetworkWake shared = std::make_shared<std::function<void()>>(std::move(wake));
    Locked locked(core_);
    end_->inbox.Bind(shared);
    if (end_->handles == 0) locked.Wake(shared);
  }

  void Unbind() override {
    Locked locked(core_);
    end_->inbox.Bind(nullptr);
    core_.queue().Pump(locked);
    Count(0, std::nullopt, locked);
  }

  EndState state() const override {
    const Locked locked(core_);
    return end_->handles == 0 ? EndState{true, end_->reason} : EndState{};
  }

  size_t Room(size_t wake_after) override {
    const Locked locked(core_);
    end_->inbox.WakeAfter(wake_after);
    return RoomNow();
  }

  void SetContended(bool contended) override {
    Locked locked(core_);
    end_->inbox.SetContended(contended);
    core_.queue().Pump(locked);
  }

  size_t Unread() const override {
    const Locked locked(core_);
    return end_->inbox.size();
  }

  size_t RoomBytes() const override {
    const Locked locked(core_);
    return end_->inbox.NetworkRoomBytes();
  }

  Offered Offer(std::span<const Incoming> values, size_t wake_after) override {
    Offered offered;
    size_t room = std::min(values.size(), kBatchMax);
    do {
      const std::span<const Incoming> rest = values.subspan(offered.taken);
      const size_t decoded = Decode(rest.first(std::min({rest.size(), room, kBatchMax})), &offered);
      Put(rest, decoded, wake_after, &offered);
      for (size_t i = 0; i < decoded; ++i) core_.identity().type.destroy(Scratch(i));
      room = offered.room;
    } while (offered.status.ok() && offered.taken < values.size() && room > 0);
    return offered;
  }

  void TakeHandled(std::vector<Handled>* out) override {
    const Locked locked(core_);
    end_->inbox.TakeHandled(out);
  }

  std::vector<uint64_t> TakeBack() override {
    Locked locked(core_);
    std::vector<uint64_t> tickets = end_->inbox.DropTicketed(locked);
    core_.queue().Pump(locked);
    return tickets;
  }

  bool TakeDemand() override {
    const Locked locked(core_);
    return end_->inbox.TakeDemand();
  }

  void SetSenders(size_t count, std::optional<CloseReason> reason) override {
    Locked locked(core_);
    Count(count, reason, locked);
  }

  std::shared_ptr<InletMemory> Exchange(std::shared_ptr<InletMemory> memory) override {
    const Locked locked(core_);
    return std::exchange(end_->memory, std::move(memory));
  }

 private:
  // Values are decoded without the lock, and then put into the buffer this many at a time.
  static constexpr size_t kBatchMax = 64;

  void* Scratch(size_t index) const { return scratch_.get() + index * core_.identity().type.size; }

  // Copies of broadcasts that wait in this process are older than what the network has for the end.
  size_t RoomNow() const {
    const bool takes = end_->handles > 0 && end_->copies_waiting == 0 && !core_.roster().shut();
    return takes ? end_->inbox.NetworkRoom() : 0;
  }

  size_t Decode(std::span<const Incoming> values, Offered* offered) {
    if (scratch_.get() == nullptr) scratch_ = ValueMemory(core_.identity().type, kBatchMax);
    for (size_t i = 0; i < values.size(); ++i) {
      offered->status = core_.identity().Decode(values[i].bytes, values[i].sign, Scratch(i));
      if (!offered->status.ok()) return i;
    }
    return values.size();
  }

  void Put(std::span<const Incoming> values, size_t decoded, size_t wake_after, Offered* offered) {
    Locked locked(core_);
    Inbox& inbox = end_->inbox;
    size_t taken = 0;
    for (; taken < decoded && RoomNow() > 0; ++taken) {
      const Incoming& value = values[taken];
      const ValueTag tag{value.origin, value.ticket, static_cast<uint32_t>(value.bytes.size())};
      if (!inbox.Put(Scratch(taken), tag, locked)) break;
    }
    if (taken < decoded) offered->status = absl::OkStatus();  // the bad value is not the next one
    if (end_->handles == 0 || core_.roster().shut()) {
      offered->status =
          core_.identity().Error(absl::StatusCode::kFailedPrecondition, "the receiver is closed");
    }
    inbox.NoteOffered(taken);
    inbox.WakeAfter(wake_after);
    core_.queue().Pump(locked);
    offered->taken += taken;
    offered->room = RoomNow();
  }

  void Count(size_t count, const std::optional<CloseReason>& reason, Aftermath& after) {
    if (count > std::exchange(end_->remote_senders, count)) end_->senders_reason.reset();
    if (reason.has_value()) KeepReason(end_->senders_reason, *reason);
    if (core_.roster().Ending(*end_) != nullptr) end_->inbox.Dismiss(nullptr, after);
  }

  ValueMemory scratch_;
};

}  // namespace

std::shared_ptr<Outlet> MakeOutlet(std::shared_ptr<SendEnd> end) {
  return std::make_shared<OutletAdapter>(std::move(end));
}

std::shared_ptr<Inlet> MakeInlet(std::shared_ptr<ReceiveEnd> end) {
  return std::make_shared<InletAdapter>(std::move(end));
}

}  // namespace quern::channel
