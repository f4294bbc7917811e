#include "client/foreign_sessions.h"

#include <tuple>

#include <xxhash.h>

#include "quern/cluster/actor_address.h"
#include "quern/runtime/check.h"

namespace quern::cluster {
namespace {

constexpr Duration kGiveUpAfter = std::chrono::minutes(1);
constexpr Duration kNotedFor = std::chrono::seconds(1);

// Returns the beginning of an actor's address, up to the end of the process id.
std::string_view ProcessOf(std::string_view address) {
  constexpr size_t kHexDigits = 2 * std::tuple_size_v<remoting::ProcessId>;
  return address.substr(0, address.find('#') + 1 + kHexDigits);
}

}  // namespace

ForeignSessions::ForeignSessions(NodeContext& context)
    : context_(context),
      absences_(*context.io, kGiveUpAfter, std::bind_front(&ForeignSessions::GiveUp, this)) {}

void ForeignSessions::Keep(const remoting::PeerAddress& node) {
  QUERN_DCHECK(context_.io->IsCallerSerialized());
  if (context_.network == nullptr || context_.view == nullptr) return;
  if (node.address.empty() || IsMember(node.process_id)) return;
  if (!kept_.insert(node.process_id).second) return;
  if (!connected_.contains(node.process_id)) absences_.OnSessionDown(node.process_id);
  context_.network->KeepSession(node);
}

void ForeignSessions::OnMessageTo(std::string_view actor_address) {
  const std::string_view process = ProcessOf(actor_address);
  const uint64_t hash = XXH3_64bits(process.data(), process.size()) | uint64_t{1} << 63;
  std::atomic<uint64_t>& slot = noted_hashes_[hash % noted_hashes_.size()];
  if (slot.load(std::memory_order_relaxed) == hash) return;
  {
    absl::MutexLock lock(&mutex_);
    slot.store(hash, std::memory_order_relaxed);
    if (noted_.contains(process)) return;
    noted_.emplace(process);
  }
  context_.io->Post([this, &slot, text = std::string(process)] {
    if (const auto address = ActorAddress::Parse(text); address.ok()) Keep(address->peer);
    context_.io->PostAfter(kNotedFor, [this, &slot, text] {
      absl::MutexLock lock(&mutex_);
      noted_.erase(text);
      slot.store(0, std::memory_order_relaxed);
    });
  });
}

// Keep() is posted, because the network is still opening this connection.
void ForeignSessions::OnSessionUp(const remoting::NodeIdentity& node) {
  connected_.insert(node.process_id);
  absences_.OnSessionUp(node.process_id);
  context_.io->Post([this, peer = remoting::PeerAddress{node.advertised_address, node.process_id}] {
    Keep(peer);
  });
}

void ForeignSessions::OnSessionDown(const remoting::ProcessId& process) {
  connected_.erase(process);
  if (kept_.contains(process)) absences_.OnSessionDown(process);
}

bool ForeignSessions::IsMember(const remoting::ProcessId& process) const {
  return context_.view->Find(process) != nullptr;
}

// The session of a node that has become a member is kept for that reason.
void ForeignSessions::GiveUp(const remoting::ProcessId& process) {
  kept_.erase(process);
  if (context_.network != nullptr && !IsMember(process)) context_.network->RelaxSession(process);
}

}  // namespace quern::cluster
