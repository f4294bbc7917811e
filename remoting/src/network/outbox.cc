#include "network/outbox.h"

#include <algorithm>
#include <cstring>
#include <string_view>

#include <xxhash.h>

#include "connection/wire_convert.h"
#include "quern/remoting/limits.h"
#include "quern/runtime/internal/wake_batch.h"

namespace quern::remoting {
namespace {

using quern::internal::WakeBatch;

constexpr uint64_t kGoldenRatio = 0x9E3779B97F4A7C15;  // spreads consecutive numbers

// So many asks or replies leave without waiting for more, so that both nodes work at the same time.
constexpr size_t kAwaitedPerWrite = 32;

// The activations of a grain are one sender.
uint64_t SenderOf(const UserMessage& message) {
  const SenderStamp& sender = message.sender;
  return sender.grain.kind.empty() ? sender.actor_id : StableHash(sender.grain, 0);
}

// An actor is named with a kind and an id that depend on the Ref, so only its path counts.
uint64_t ReceiverOf(const UserMessage& message) {
  if (!message.grain.kind.empty()) return StableHash(message.grain, 0);
  std::string_view path = message.actor_path;
  if (const size_t slash = path.find('/'); slash != std::string_view::npos)
    path.remove_prefix(slash);
  return XXH3_64bits(path.data(), path.size());
}

}  // namespace

PreparedFields Prepare(const UserMessage& message, const EnvelopeFields& fields) {
  const uint64_t receiver = ReceiverOf(message);
  return {fields.bytes(), receiver, receiver + SenderOf(message) * kGoldenRatio};
}

size_t PeerAddressHash::operator()(const PeerAddress& peer) const {
  uint64_t half = 0;
  std::memcpy(&half, peer.process_id.data(), sizeof half);
  return XXH3_64bits_withSeed(peer.address.data(), peer.address.size(), half);
}

std::shared_ptr<Outbox> Outbox::NewSibling(std::shared_ptr<LaneLoop> loop) {
  if (node_bytes_ == nullptr) node_bytes_ = std::make_shared<std::atomic<uint64_t>>(0);
  auto sibling = std::make_shared<Outbox>(executor_, nullptr, options_);
  sibling->loop_ = std::move(loop);
  sibling->node_bytes_ = node_bytes_;
  sibling->entries_made_ = ++siblings_ << 32;  // entries of two siblings may share a connection
  return sibling;
}

// Learns the unhandled bytes of the siblings, and adds its own to them. Unless `exactly` is set, it adds
// only larger amounts, so that senders seldom write a cache line that all of them read.
void Outbox::ShareBudget(bool exactly) {
  if (node_bytes_ == nullptr) return;
  const uint64_t own = unhandled_bytes_ - shared_bytes_;  // modulo 2^64
  if (exactly || own > options_.node_bytes_max / 4096) {
    unhandled_bytes_ = shared_bytes_ = node_bytes_->fetch_add(own, std::memory_order_relaxed) + own;
    return;
  }
  shared_bytes_ = node_bytes_->load(std::memory_order_relaxed);
  unhandled_bytes_ = shared_bytes_ + own;
}

[[gnu::noinline]] Outbox::Entry* Outbox::FindLocked(const PeerAddress& peer, size_t peers_max) {
  auto found = peers_.find(peer);
  if (found == peers_.end()) {
    if (peers_.size() >= peers_max) return nullptr;
    const size_t lanes = LanesTo(peer);
    auto entry = std::make_unique<Entry>(
        Entry{.address = peer, .user_lanes = lanes, .salt = ++entries_made_ * kGoldenRatio});
    for (size_t i = 0; i < lanes; ++i) {
      entry->lanes.push_back({Admission(options_, unhandled_bytes_), MessageQueue(*buffers_)});
    }
    entry->closed = refused_.contains(peer.process_id);
    found = peers_.emplace(peer, std::move(entry)).first;
  }
  return last_found_ = found->second.get();
}

Outbox::Entry* Outbox::Find(const PeerAddress& peer) {
  const ShortLock::Holder lock(lock_);
  return FindLocked(peer, limits::kPeersMax);
}

Outbox::Entry* Outbox::Ensure(const PeerAddress& peer) {
  const ShortLock::Holder lock(lock_);
  return FindLocked(peer, SIZE_MAX);
}

template <typename Add>
Outbox::Push Outbox::AddForLoop(Add add, Queued what) {
  {
    const ShortLock::Holder lock(lock_);
    const Push push = closed_ ? Push::kClosed : add();
    if (push != Push::kAccepted) return push;
    const bool is_full = queued_.bytes >= limits::kBatchBytesSoft ||
                         (what == Queued::kAwaited && queued_.messages >= kAwaitedPerWrite);
    if (what != Queued::kNotice && is_full) what = Queued::kFull;
  }
  loop_->OnQueued(what);
  return Push::kAccepted;
}

// Calls `add` under the lock, and wakes the executor if it returns kAccepted: at once, or when
// the calling worker is idle.
template <typename Add>
Outbox::Push Outbox::AddAndWake(Add add, Queued what) {
  if (loop_ != nullptr) return AddForLoop(add, what);
  WakeBatch* batch =
      what == Queued::kNotice ? nullptr : WakeBatch::OfThread(WakeBatch::Lasts::kUntilIdle);
  {
    const ShortLock::Holder lock(lock_);
    const Push push = closed_ ? Push::kClosed : add();
    if (push != Push::kAccepted) return push;
    if (batch != nullptr) {
      ++queued_.of_workers;
      batch->set_has_sent(true);
    }
    if (!batching_) batch = nullptr;
    if (batch == nullptr && std::exchange(woken_, true)) return push;
  }
  if (batch == nullptr) {
    Wake();
  } else if (!batch->Has(this)) {
    const auto wake = [](void* self) { static_cast<Outbox*>(self)->WakeForPostponed(); };
    batch->Add(wake, this, shared_from_this());
  }
  return Push::kAccepted;
}

void Outbox::WakeForPostponed() {
  {
    const ShortLock::Holder lock(lock_);
    if (queued_.of_workers == 0 || std::exchange(woken_, true)) return;
  }
  Wake();
}

void Outbox::SetBatching(bool on) {
  {
    const ShortLock::Holder lock(lock_);
    batching_ = on;
  }
  if (!on) WakeForPostponed();
}

// `add` gets the peer's entry, and returns false if that is full.
template <typename Add>
Outbox::Push Outbox::AddToPeer(const PeerAddress& peer, Add add, Queued what) {
  const auto add_to_peer = [&] {
    if (peer.address.empty() && !connected_.contains(peer.process_id)) return Push::kDown;
    const bool is_last = last_found_ != nullptr &&
                         IsSameBytes(last_found_->address.process_id, peer.process_id) &&
                         IsSameText(last_found_->address.address, peer.address);
    Entry* const entry = is_last ? last_found_ : FindLocked(peer, limits::kPeersMax);
    if (entry == nullptr) return Push::kFull;
    if (entry->closed) return Push::kClosed;
    if (entry->refuses_tells && what == Queued::kTell) [[unlikely]] {
      if (!std::exchange(entry->is_missed, true)) missed_.push_back(entry);
      return Push::kDown;
    }
    if (entry->down) return Push::kDown;
    if (!add(*entry)) return Push::kFull;
    if (!std::exchange(entry->dirty, true)) queued_.peers.push_back(entry);
    return Push::kAccepted;
  };
  return AddAndWake(add_to_peer, what);
}

Outbox::Push Outbox::PushUser(const PeerAddress& peer, UserMessage& message,
                              const PreparedFields& fields, Network::OnReply* done, bool direct) {
  QueuedMessage queued{.encoded = {.type_name = message.type_name,
                                   .fields = fields.bytes,
                                   .deadline = message.deadline,
                                   .layouts = message.layouts},
                       .pair = fields.pair,
                       .cost = CostOf(message),
                       .is_ask = done != nullptr,
                       .is_large = message.body.size() > options_.large_above_bytes};
  const auto add = [&](Entry& entry) {
    Entry::Lane& lane = entry.lanes[LaneOf(fields.receiver, entry.user_lanes)];
    queued.encoded.flow = (fields.receiver ^ entry.salt) | 1;  // never 0
    ShareBudget(/*exactly=*/false);
    if (!lane.admission.Admit(queued.encoded.flow, queued.cost)) return false;
    ShareBudget(/*exactly=*/false);
    ++queued_.messages;
    queued_.bytes += fields.bytes.size() + message.body.size();
    lane.messages.Push(queued, message.body, message.deadline == kNever ? fields.run : 0);
    if (done != nullptr)
      lane.asks.emplace_back(std::move(*done), message.deadline, message.number, direct);
    return true;
  };
  return AddToPeer(peer, add, done == nullptr ? Queued::kTell : Queued::kAwaited);
}

Outbox::Push Outbox::PushSystem(const PeerAddress& peer, OutboundSystem& item) {
  return AddToPeer(peer, [&](Entry& entry) {
    if (entry.system_messages >= limits::kQueuedMessagesMax ||
        entry.system_bytes + item.bytes() > limits::kQueuedBytesMax) {
      return false;
    }
    ++entry.system_messages;
    entry.system_bytes += item.bytes();
    entry.system.push_back(std::move(item));
    return true;
  });
}

[[gnu::flatten]] void Outbox::Reply(uint64_t channel, uint64_t request_id, UserReply& reply) {
  if (!reply.status.ok()) reply.body.clear();
  if (reply.body.size() > options_.message_bytes_max) {
    reply = UnsentReply(TooLarge("the reply", reply.body.size(), options_.message_bytes_max));
  }
  const EnvelopeFields fields(reply);
  const auto add = [&] {
    ++queued_.messages;
    queued_.bytes += fields.bytes().size() + reply.body.size();
    queued_.replies.Push({.encoded = {.fields = fields.bytes(), .request_id = request_id},
                          .channel = channel,
                          .is_error = !reply.status.ok(),
                          .is_large = reply.body.size() > options_.large_above_bytes},
                         reply.body);
    return Push::kAccepted;
  };
  AddAndWake(add, Queued::kAwaited);
}

void Outbox::Reply(OutboundSystemReply reply) {
  AddAndWake([&] {
    queued_.system_replies.push_back(std::move(reply));
    return Push::kAccepted;
  });
}

void Outbox::Cancel(uint64_t ask) {
  AddAndWake([&] {
    queued_.cancelled.push_back(ask);
    return Push::kAccepted;
  });
}

void Outbox::ReportCredits(uint64_t channel) {
  AddAndWake([&] {
    queued_.reporting.push_back(channel);
    return Push::kAccepted;
  });
}

// The closure has a plain pointer, which std::function stores without an allocation. Close() keeps
// this object alive for it.
[[gnu::noinline]] void Outbox::Wake() {
  const ShortLock::Holder lock(wake_lock_);
  if (!closed_) executor_.Post([this] { OnWoken(); });
}

void Outbox::OnWoken() {
  {
    const ShortLock::Holder lock(lock_);
    woken_ = false;
    if (closed_) return;
  }
  drain_();
}

void Outbox::Close() {
  const ShortLock::Holder wake_lock(wake_lock_);
  const ShortLock::Holder lock(lock_);
  closed_ = true;
  if (woken_) executor_.Post([self = shared_from_this()] {});  // runs after the wake-up
}

void Outbox::Take(Taken* taken) {
  taken->peers.clear();
  taken->system_replies.clear();
  taken->cancelled.clear();
  taken->reporting.clear();
  const ShortLock::Holder lock(lock_);
  taken->peers.swap(queued_.peers);
  taken->replies.Splice(queued_.replies);
  taken->system_replies.swap(queued_.system_replies);
  taken->cancelled.swap(queued_.cancelled);
  taken->reporting.swap(queued_.reporting);
  taken->of_workers = std::exchange(queued_.of_workers, 0);
  taken->messages = std::exchange(queued_.messages, 0);
  taken->bytes = std::exchange(queued_.bytes, 0);
  for (Entry* entry : taken->peers) entry->dirty = false;
}

void Outbox::TakeUser(Entry* entry, size_t lane, MessageQueue* messages,
                      std::vector<OutboundAsk>* asks) {
  const ShortLock::Holder lock(lock_);
  messages->Splice(entry->lanes[lane].messages);
  asks->swap(entry->lanes[lane].asks);
}

bool Outbox::HasUser(Entry* entry, size_t lane) {
  const ShortLock::Holder lock(lock_);
  return !entry->lanes[lane].messages.empty();
}

std::vector<OutboundSystem> Outbox::TakeSystem(Entry* entry) {
  const ShortLock::Holder lock(lock_);
  return std::exchange(entry->system, {});
}

void Outbox::Release(Entry* entry, size_t lane, std::span<const FlowAmount> ended,
                     uint64_t window_bytes) {
  const ShortLock::Holder lock(lock_);
  Admission& admission = entry->lanes[lane].admission;
  ForEachAmount(
      ended, [&](uint64_t flow) { admission.Prefetch(flow); },
      [&](const FlowAmount& amount) { admission.Release(amount); });
  admission.SetWindow(window_bytes);
  ShareBudget(/*exactly=*/true);
}

void Outbox::ReleaseSystem(Entry* entry, size_t bytes) {
  const ShortLock::Holder lock(lock_);
  --entry->system_messages;
  entry->system_bytes -= bytes;
}

bool Outbox::Remove(Entry* entry) {
  const auto is_empty = [](const Entry::Lane& lane) { return lane.admission.empty(); };
  const ShortLock::Holder lock(lock_);
  if (entry->dirty || entry->system_messages != 0 || !std::ranges::all_of(entry->lanes, is_empty)) {
    return false;
  }
  last_found_ = nullptr;
  peers_.erase(PeerAddress(entry->address));
  return true;
}

void Outbox::SetConnected(const ProcessId& process, bool connected) {
  const ShortLock::Holder lock(lock_);
  if (connected) {
    connected_.insert(process);
  } else {
    connected_.erase(process);
  }
}

void Outbox::SetDown(Entry* entry, bool down) {
  const ShortLock::Holder lock(lock_);
  entry->down = down;
}

void Outbox::SetRefusesTells(Entry* entry, bool refuses) {
  const ShortLock::Holder lock(lock_);
  entry->refuses_tells = refuses;
}

std::vector<PeerAddress> Outbox::TakeMissed() {
  std::vector<PeerAddress> peers;
  const ShortLock::Holder lock(lock_);
  for (Entry* entry : std::exchange(missed_, {})) {
    entry->is_missed = false;
    peers.push_back(entry->address);
  }
  return peers;
}

void Outbox::SetClosed(Entry* entry) {
  const ShortLock::Holder lock(lock_);
  entry->closed = true;
}

void Outbox::SetRefused(const ProcessId& process, bool is_refused) {
  const ShortLock::Holder lock(lock_);
  is_refused ? (void)refused_.insert(process) : (void)refused_.erase(process);
}

bool Outbox::SetDialError(Entry* entry, const std::string& error) {
  const ShortLock::Holder lock(lock_);
  return std::exchange(entry->dial_error, error) != error;
}

Status Outbox::Refusal(Push push, const PeerAddress& peer) {
  const bool is_client = peer.address.empty();  // which dials, and cannot be dialled
  const std::string what = "cannot send to " + (is_client ? "a client" : peer.address) + ": ";
  if (push == Push::kFull) {
    return absl::ResourceExhaustedError(
        what + "too many earlier messages are not handled yet; send more slowly, or raise " +
        "wire.receiver_messages_max or wire.receiver_bytes_max");
  }
  if (push == Push::kClosed) {
    return absl::UnavailableError(what +
                                  "this node no longer connects to that process; if its node has "
                                  "joined again, find the actor again");
  }
  if (is_client) return absl::UnavailableError(what + "it is not connected to this node");
  const ShortLock::Holder lock(lock_);
  const auto found = peers_.find(peer);
  return absl::UnavailableError(what + "the next attempt to connect follows soon; the last one: " +
                                (found == peers_.end() ? "failed" : found->second->dial_error));
}

}  // namespace quern::remoting
