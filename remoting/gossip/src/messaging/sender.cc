#include "messaging/sender.h"

#include <climits>
#include <optional>
#include <set>

#include <absl/strings/str_cat.h>

#include "quern/gossip/v1/messaging.pb.h"

namespace quern::gossip {
namespace {

// The replies to one request. It is shared with the executor, because they may come too late.
class Gathering {
 public:
  Gathering(size_t recipients, size_t enough)
      : replies_(recipients), missing_(recipients), wanted_(enough == 0 ? recipients : enough) {}

  void Fill(size_t index, StatusOr<Payload> reply) {
    {
      const absl::MutexLock lock(&mutex_);
      if (reply.ok() && wanted_ > 0) --wanted_;
      --missing_;
      replies_[index] = std::move(reply);
    }
    if (complete()) completed_.NotifyAll();
  }

  bool complete() {
    const absl::MutexLock lock(&mutex_);
    return missing_ == 0 || wanted_ == 0;
  }

  std::optional<StatusOr<Payload>> Take(size_t index) {
    const absl::MutexLock lock(&mutex_);
    return std::move(replies_[index]);
  }

  Wakeups& completed() { return completed_; }

 private:
  absl::Mutex mutex_;
  std::vector<std::optional<StatusOr<Payload>>> replies_ ABSL_GUARDED_BY(mutex_);
  size_t missing_ ABSL_GUARDED_BY(mutex_);
  size_t wanted_ ABSL_GUARDED_BY(mutex_);
  Wakeups completed_;
};

// Returns the outcome for a member whose reply had not come when the wait ended with `waited`.
Status Unanswered(const Member& member, const Status& waited) {
  if (waited.ok()) return absl::CancelledError("enough other members have replied");
  if (!absl::IsDeadlineExceeded(waited)) return waited;
  return absl::DeadlineExceededError(member.ToString() + " has not replied in time");
}

}  // namespace

StatusOr<Sender::Letter> Sender::Prepare(const Payload& message, const CallOptions& options,
                                         const std::vector<MemberId>& except) {
  if (message.type().empty() || message.type().size() > limits::kTypeNameBytesMax) {
    return absl::InvalidArgumentError("the type of a message needs a name of 1 to 255 bytes");
  }
  if (!message.valid()) {
    return absl::InvalidArgumentError(
        "cannot send " + message.type() +
        ": it is nested too deeply, or has an enum that needs kEnumeratorsOf or kIsPlainNumber");
  }
  // Protobuf would encode a letter near 2 GiB as no bytes, which no later check refuses.
  if (message.bytes().size() > INT_MAX / 2) return queues_.CheckSize(message.bytes().size());
  Status waited;
  if (options.require_quorum) {
    const auto has_quorum = [this] { return roster_->HasQuorum(); };
    waited = roster_->Await(bridge_->DeadlineAfter(options.timeout), has_quorum, {});
  }
  if (Status stopped = bridge_->stopped(); !stopped.ok()) return stopped;
  if (absl::IsDeadlineExceeded(waited)) {
    return absl::UnavailableError(absl::StrCat("there is no quorum: it needs ",
                                               roster_->quorum_size(), " live members, and has ",
                                               roster_->live()));
  }
  if (!waited.ok()) return waited;

  v1::Letter letter;
  letter.set_type(message.type());
  letter.set_body(message.bytes());
  letter.set_sign(message.sign().value_or(0));
  if (!options.reliable) letter.set_number(++last_number_);
  for (const MemberId& id : except) letter.add_except(std::string(id.view()));
  return std::make_shared<const std::string>(letter.SerializeAsString());
}

std::vector<Member> Sender::Resolve(const Recipients& to, const CallOptions& options) const {
  std::set<MemberId> skipped(options.except.begin(), options.except.end());
  std::vector<Member> members;
  if (const auto* filter = std::get_if<Filter>(&to.choice())) {
    for (const SharedMember& peer : roster_->Select(Roster::Scope::kPeers, *filter)) {
      if (!skipped.contains(peer->id)) members.push_back(*peer);
    }
    return members;
  }
  for (const MemberId& id : std::get<std::vector<MemberId>>(to.choice())) {
    if (!skipped.insert(id).second) continue;  // an id that is listed twice counts once
    const SharedMember member = roster_->Find(id);
    members.push_back(member != nullptr ? *member : Member{.id = id});
  }
  return members;
}

StatusOr<SharedMember> Sender::FindLive(const MemberId& id) const {
  SharedMember member = roster_->Find(id);
  if (member != nullptr && member->live()) return member;
  if (Status stopped = bridge_->stopped(); !stopped.ok()) return stopped;
  if (member == nullptr) return absl::NotFoundError("there is no member " + id.ToString());
  return absl::UnavailableError(member->ToString() + " has " +
                                std::string(MemberStateName(member->state)));
}

Status Sender::Queue(const MemberId& to, Outgoing message) {
  if (const auto member = FindLive(to); !member.ok()) return member.status();
  return queues_.Push(to, std::move(message));
}

Status Sender::QueueUnlessHeld(const MemberId& to, const Payload& message, Letter letter,
                               bool reliable) {
  if (Status held = reliable ? holds_.Check(to, message.type()) : Status(); !held.ok()) return held;
  return Queue(to, {.letter = std::move(letter), .reliable = reliable});
}

Status Sender::Send(const MemberId& to, const Payload& message, const CallOptions& options) {
  const StatusOr<Letter> letter = Prepare(message, options);
  if (!letter.ok()) return letter.status();
  return QueueUnlessHeld(to, message, *letter, options.reliable);
}

StatusOr<std::vector<PeerOutcome<void>>> Sender::SendToMany(const Recipients& to,
                                                            const Payload& message,
                                                            const CallOptions& options) {
  const StatusOr<Letter> letter = Prepare(message, options);
  if (!letter.ok()) return letter.status();
  std::vector<PeerOutcome<void>> outcomes;
  for (Member& member : Resolve(to, options)) {
    Status queued = QueueUnlessHeld(member.id, message, *letter, options.reliable);
    outcomes.push_back({std::move(member), std::move(queued)});
  }
  return outcomes;
}

Status Sender::Broadcast(const Payload& message, const CallOptions& options) {
  const StatusOr<Letter> letter = Prepare(message, options, options.except);
  if (!letter.ok()) return letter.status();
  if (options.reliable) {
    if (Status held = holds_.Check(kEverybody, message.type(), options.except); !held.ok())
      return held;
  }
  return queues_.Push(kEverybody, {.letter = *letter});
}

Status Sender::StartRequest(const MemberId& to, const Payload& request, Time deadline,
                            OnAnswer done) {
  const StatusOr<Letter> letter = Prepare(request, {});
  if (!letter.ok()) return letter.status();
  return Queue(to, {.letter = *letter, .done = std::move(done), .deadline = deadline});
}

StatusOr<std::vector<PeerOutcome<Payload>>> Sender::Gather(const Recipients& to,
                                                           const Payload& request,
                                                           const CallOptions& options) {
  const Time deadline = bridge_->DeadlineAfter(options.timeout);
  const StatusOr<Letter> letter = Prepare(request, options);
  if (!letter.ok()) return letter.status();

  std::vector<Member> members = Resolve(to, options);
  const auto gathering = std::make_shared<Gathering>(members.size(), options.enough);
  for (size_t i = 0; i < members.size(); ++i) {
    const OnAnswer done = std::bind_front(&Gathering::Fill, gathering, i);
    const Status queued =
        Queue(members[i].id, {.letter = *letter, .done = done, .deadline = deadline});
    if (!queued.ok()) done(queued);
  }
  const Status waited =
      bridge_->Await(gathering->completed(), deadline, [&] { return gathering->complete(); });

  std::vector<PeerOutcome<Payload>> outcomes;
  for (size_t i = 0; i < members.size(); ++i) {
    std::optional<StatusOr<Payload>> reply = gathering->Take(i);
    if (!reply.has_value()) reply = Unanswered(members[i], waited);
    outcomes.push_back({std::move(members[i]), *std::move(reply)});
  }
  return outcomes;
}

}  // namespace quern::gossip
