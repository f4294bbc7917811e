#include "network/peers.h"

#include <algorithm>
#include <utility>

#include "network/channel.h"
#include "quern/remoting/limits.h"

namespace quern::remoting {

PeerQueue::PeerQueue(NetworkContext& env, Outbox::Entry* entry)
    : peer(entry->address), env_(env), entry_(entry) {
  AddLanes();
}

// Other threads find the lanes through the entries, so these learn of them last.
void PeerQueue::AddLanes() {
  for (size_t i = 0; i < entry_->user_lanes; ++i) {
    const auto lane = static_cast<uint16_t>(kUserLane + i);
    NetworkContext& origin = env_.OriginOf(peer, lane);
    user_.emplace_back(env_, origin, origin.outbox->Ensure(peer), lane);
  }
  for (const LaneQueue& lane : user_) {
    const HolderIfAny lock(lane.origin().lock);
    lane.entry()->queue = this;
  }
}

bool PeerQueue::Retire() {
  NetworkContext& origin = user_.front().origin();
  if (&origin == &env_) return env_.outbox->Remove(entry_);
  {
    const HolderIfAny lock(origin.lock);
    if (!origin.outbox->Remove(user_.front().entry())) return false;
  }
  if (env_.outbox->Remove(entry_)) return true;
  user_.clear();
  AddLanes();
  return false;
}

void PeerQueue::Fetch() {
  for (LaneQueue& queue : user_) {
    if (queue.runs_at_origin()) continue;
    const HolderIfAny lock(queue.env().lock);
    queue.Fetch();
    if (&queue.env() != &env_) queue.env().requests.ArmDeadline();
  }
  for (OutboundSystem& item : env_.outbox->TakeSystem(entry_)) {
    env_.requests.Add(item);
    system_.Push(std::move(item));
  }
}

uint16_t PeerQueue::LaneFor(const LaneQueue& queue) const {
  if (process == nullptr || process->channels.empty()) return kUserLane;
  const uint64_t features = process->channels.front()->connection().peer().features;
  return (features & kFeatureLanes) != 0 ? queue.lane() : kUserLane;
}

OutboundSystem PeerQueue::PopSystem() {
  env_.outbox->ReleaseSystem(entry_, system_.front().bytes());
  return system_.Pop();
}

void PeerQueue::WriteSystem(Channel& channel) {
  const Time now = env_.clock.Now();
  while (has_system() && !channel.HasUnsent(limits::kUnsentBytesHigh)) {
    OutboundSystem item = PopSystem();
    const uint64_t id = item.request_id;
    if (id != 0 && !env_.requests.calls().Contains(id)) continue;
    const Status status =
        channel.connection().encoder().AddSystem(id, &item.body, item.deadline, now);
    if (status.ok()) {
      env_.requests.calls().MarkSent(id, channel.id);
    } else {
      env_.requests.FailCall(id, status);
    }
  }
  channel.connection().Flush();
}

void PeerQueue::Fail(uint16_t lane, const Status& status) {
  while (lane == kSystemLane && has_system())
    env_.requests.FailCall(PopSystem().request_id, status);
  for (LaneQueue& queue : user_) {
    if (LaneFor(queue) != lane) continue;
    const HolderIfAny lock(queue.env().lock);
    queue.Fail(status);
    queue.Commit(SendWindow::kUnlimited, name);
  }
}

void PeerQueue::SetDown(bool down) {
  if (std::exchange(down_, down) == down) return;
  env_.outbox->SetDown(entry_, down);
  for (const LaneQueue& lane : user_) lane.origin().outbox->SetDown(lane.entry(), down);
}

bool PeerQueue::SetMissing(bool missing) {
  if (std::exchange(missing_, missing) == missing) return false;
  env_.outbox->SetRefusesTells(entry_, missing);
  for (const LaneQueue& lane : user_) lane.origin().outbox->SetRefusesTells(lane.entry(), missing);
  return true;
}

void PeerQueue::Close() {
  closed_ = true;
  keep_session = false;
  env_.outbox->SetClosed(entry_);
  for (const LaneQueue& lane : user_) lane.origin().outbox->SetClosed(lane.entry());
}

Channel* Process::Route(uint16_t lane) {
  Lane& state = lanes[lane];
  if (state.sending != nullptr) return state.sending;
  for (Channel* channel : channels) {
    const uint64_t generation = channel->connection().generation();
    if (channel->connection().lane() != lane || generation <= state.sent_generation) continue;
    if (channel->superseded) continue;
    if (state.sending == nullptr || generation < state.sending->connection().generation()) {
      state.sending = channel;
    }
  }
  if (state.sending != nullptr) state.sent_generation = state.sending->connection().generation();
  return state.sending;
}

PeerQueue& Peers::QueueOf(Outbox::Entry* entry) {
  if (entry->queue != nullptr) return *entry->queue;
  queues_.push_back(std::make_unique<PeerQueue>(env_, entry));
  PeerQueue& queue = *queues_.back();
  entry->queue = &queue;
  if (IsRefused(queue.peer.process_id)) queue.Close();
  if (!IsZero(queue.peer.process_id)) Attach(queue, queue.peer.process_id);
  return queue;
}

void Peers::Attach(PeerQueue& queue, const ProcessId& process) {
  queue.process = &processes_[process];
  queue.process->queues.push_back(&queue);
  queue.name = queue.process->identity.node_id;
}

std::vector<PeerQueue*> Peers::QueuesOf(const ProcessId& process) const {
  const auto found = processes_.find(process);
  return found == processes_.end() ? std::vector<PeerQueue*>() : found->second.queues;
}

Process& Peers::Join(Channel& channel, const NodeIdentity& peer) {
  Process& process = processes_[peer.process_id];
  process.identity = peer;
  for (PeerQueue* queue : process.queues) queue->name = peer.node_id;
  if (process.channels.empty()) SetConnected(peer.process_id, true);
  process.channels.push_back(&channel);
  channel.process = &process;
  if (const uint16_t lane = channel.connection().lane(); lane < kLanes) {
    std::shared_ptr<ArrivalOrder>& order = process.lanes[lane].order;
    if (order == nullptr) order = std::make_shared<ArrivalOrder>();
    channel.order = order;
  }
  return process;
}

void Peers::SetConnected(const ProcessId& process, bool connected) {
  env_.outbox->SetConnected(process, connected);
  env_.OriginOf({"", process}, kUserLane).outbox->SetConnected(process, connected);
}

// When the last channel of a process ends, queues without a process id forget the process, because
// another one may answer at their address next.
std::vector<PeerQueue*> Peers::Leave(Channel& channel) {
  Process& process = *std::exchange(channel.process, nullptr);
  const uint16_t lane = channel.connection().lane();
  if (lane < kLanes && process.lanes[lane].sending == &channel)
    process.lanes[lane].sending = nullptr;
  if (lane == kSystemLane) --process.sessions;
  std::erase(process.channels, &channel);
  std::vector<PeerQueue*> queues = process.queues;
  if (!process.channels.empty()) return queues;
  SetConnected(process.identity.process_id, false);
  std::erase_if(process.queues, [](PeerQueue* queue) {
    if (!IsZero(queue->peer.process_id)) return false;
    queue->process = nullptr;
    return true;
  });
  if (process.queues.empty()) processes_.erase(ProcessId(process.identity.process_id));
  return queues;
}

std::vector<PeerQueue*> Peers::Refuse(const ProcessId& process) {
  // Otherwise the first tell to a process without a queue would be accepted, and then lost.
  const auto set_refused = [this](const ProcessId& one, bool is_refused) {
    env_.outbox->SetRefused(one, is_refused);
    for (const NetworkContext* lent : env_.lent) lent->outbox->SetRefused(one, is_refused);
  };
  if (refused_.insert(process).second) {
    refused_order_.push_back(process);
    set_refused(process, true);
    if (refused_order_.size() > limits::kClosedProcessesMax) {
      set_refused(refused_order_.front(), false);
      refused_.erase(refused_order_.front());
      refused_order_.pop_front();
    }
  }
  std::vector<PeerQueue*> queues;
  for (const std::unique_ptr<PeerQueue>& queue : queues_) {
    if (queue->peer.process_id == process) queues.push_back(queue.get());
  }
  return queues;
}

bool Peers::HasQueuedMessages() const {
  return std::ranges::any_of(queues_, [](const std::unique_ptr<PeerQueue>& queue) {
    return std::ranges::any_of(queue->user(), [](const LaneQueue& lane) {
      const HolderIfAny lock(lane.env().lock);
      return !lane.empty();
    });
  });
}

uint64_t Peers::CountQueuedTells() const {
  uint64_t tells = 0;
  for (const std::unique_ptr<PeerQueue>& queue : queues_) {
    for (LaneQueue& lane : queue->user()) {
      const HolderIfAny lock(lane.env().lock);
      tells += lane.CountTells();
    }
  }
  return tells;
}

void Peers::ForgetClients() {
  std::erase_if(queues_, [this](const std::unique_ptr<PeerQueue>& queue) {
    Process* const process = queue->process;
    const bool is_connected = process != nullptr && !process->channels.empty();
    if (!queue->peer.address.empty() || is_connected || !queue->Retire()) return false;
    if (process == nullptr) return true;
    std::erase(process->queues, queue.get());
    if (process->queues.empty()) processes_.erase(queue->peer.process_id);
    return true;
  });
}

}  // namespace quern::remoting
