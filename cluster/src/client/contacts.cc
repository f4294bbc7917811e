#include "client/contacts.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "member/member_list.h"

namespace quern::cluster {
namespace {

constexpr Duration kLeftOut = std::chrono::seconds(5);

bool IsAboutAnotherDatacenter(const Status& status) {
  const Reason reason = ReasonOf(status);
  return reason == Reason::kDcUnreachable || reason == Reason::kDcStale ||
         reason == Reason::kDcDraining;
}

}  // namespace

struct Contacts::Attempt {
  remoting::SystemBody body;
  Time deadline;
  Done done;
  Filter among;
  // Returns why an answer is of no use, so that the next contact is asked; or OK.
  std::function<Status(Contact&, const remoting::SystemBody&)> check{};
  Status of_datacenter{};           // what a node has said about another datacenter
  std::vector<ContactPtr> asked{};  // in this round
  bool some_were_silent = false;    // in this round
  std::string failures{};           // of this round, for the error
};

Contacts::Contacts(const ClientOptions& options, Send send)
    : options_(options), send_(std::move(send)) {
  for (const std::string& address : options.nodes) {
    contacts_.push_back(std::make_shared<Contact>());
    contacts_.back()->peer.address = address;
    contacts_.back()->is_given = true;
  }
}

void Contacts::Call(remoting::SystemBody body, Time deadline, Done done) {
  Start({.body = std::move(body),
         .deadline = deadline,
         .done = std::move(done),
         .among = [this](const Contact& contact) { return IsOwn(contact); }});
}

void Contacts::Start(Attempt attempt) {
  if (stopped_) return attempt.done(absl::UnavailableError("this client has been closed"));
  Next(std::make_shared<Attempt>(std::move(attempt)));
}

bool Contacts::IsOwn(const Contact& contact) const {
  return view_ != nullptr && contact.seed == view_->hash_seed;
}

Contacts::Rank Contacts::RankOf(const Contact& contact, Time now) const {
  const uint64_t by_balance = options_.balance == Balance::kAtRandom ? options_.random->Next()
                              : options_.balance == Balance::kByLoad
                                  ? static_cast<uint64_t>(contact.unanswered)
                                  : 0;
  return {now < contact.left_out_until, !contact.is_given, by_balance, contact.last_turn};
}

// Returns null if all have been asked.
Contacts::ContactPtr Contacts::Choose(const Attempt& attempt) const {
  const Time now = options_.clock->Now();
  ContactPtr chosen;
  Rank lowest;
  for (const ContactPtr& contact : contacts_) {
    if (!attempt.among(*contact) || std::ranges::count(attempt.asked, contact) > 0) continue;
    const Rank rank = RankOf(*contact, now);
    if (chosen != nullptr && rank >= lowest) continue;
    chosen = contact;
    lowest = rank;
  }
  return chosen;
}

void Contacts::Next(const std::shared_ptr<Attempt>& attempt) {
  const Duration left = attempt->deadline - options_.clock->Now();
  ContactPtr contact = Choose(*attempt);
  // A node that was silent may only be slow, for example to activate a grain: ask again.
  if (contact == nullptr && attempt->some_were_silent && left > Duration::zero()) {
    attempt->asked.clear();
    attempt->failures.clear();
    attempt->some_were_silent = false;
    contact = Choose(*attempt);
  }
  if (contact == nullptr || left <= Duration::zero()) {
    if (!attempt->of_datacenter.ok()) return attempt->done(attempt->of_datacenter);
    const std::string& failures = attempt->failures;
    return attempt->done(absl::UnavailableError(
        "no node of the cluster \"" + options_.cluster_id +
        "\" has answered: " + (failures.empty() ? "the time was over" : failures)));
  }
  attempt->asked.push_back(contact);
  contact->last_turn = ++turns_;
  ++contact->unanswered;
  send_(contact->peer, attempt->body, std::min(left, options_.node_timeout),
        [this, attempt, contact](StatusOr<remoting::SystemBody> answer) {
          OnAnswer(attempt, contact, std::move(answer));
        });
}

void Contacts::OnAnswer(const std::shared_ptr<Attempt>& attempt, const ContactPtr& contact,
                        StatusOr<remoting::SystemBody> answer) {
  --contact->unanswered;
  if (stopped_) return attempt->done(std::move(answer));
  if (answer.ok() && attempt->check) {
    if (Status useful = attempt->check(*contact, *answer); !useful.ok()) answer = std::move(useful);
  }
  const Status& status = answer.status();
  // This node is well, but another one may still reach that datacenter.
  if (absl::IsUnavailable(status) && IsAboutAnotherDatacenter(status)) {
    attempt->of_datacenter = status;
    return Next(attempt);
  }
  const bool is_silent = absl::IsDeadlineExceeded(status);
  // A node that is stopping may drop a request, which is reported as ABORTED.
  if (!is_silent && !absl::IsUnavailable(status) && !absl::IsAborted(status)) {
    contact->left_out_until = Time::min();
    return attempt->done(std::move(answer));
  }
  contact->left_out_until = TimeAfter(options_.clock->Now(), kLeftOut);
  contact->peer.process_id = {};  // another process may be there by now
  attempt->some_were_silent |= is_silent;
  attempt->failures += (attempt->failures.empty() ? "" : "; ") + contact->peer.address + " (" +
                       std::string(status.message()) + ")";
  Next(attempt);
}

void Contacts::FetchView(Duration patience, std::function<void(const Status&)> done) {
  const auto any = [](const auto&...) { return true; };
  if (view_ == nullptr) return AskForView(any, any, patience, std::move(done));
  const auto is_own = [this](const Contact& contact) { return IsOwn(contact); };
  const auto stays = [this](const Contact&, const View& view) {
    return view.hash_seed == view_->hash_seed;
  };
  AskForView(is_own, stays, patience, [=, this, done = std::move(done)](const Status& own) {
    if (own.ok()) change_after_ == Duration::zero() ? ProbeOthers() : SeekGlobalPlane();
    if (!absl::IsUnavailable(own)) return done(own);
    AskForView(std::not_fn(is_own), any, patience,
               [own, done](const Status& others) { done(others.ok() ? others : own); });
  });
}

// Finds out where the named nodes belong whose addresses are not those that the view has, and
// whether the first datacenter is back.
void Contacts::ProbeOthers() {
  const auto is_of_interest = [this](const Contact& contact) {
    return !IsOwn(contact) && (contact.was_in_first || !contact.seed.has_value());
  };
  const auto is_first = [this](const Contact& contact, const View& view) {
    return view.hash_seed == first_seed_ && contact.change_after == Duration::zero();
  };
  AskForView(is_of_interest, is_first, options_.node_timeout, [](const Status&) {});
}

void Contacts::SeekGlobalPlane() {
  const auto is_other = [this](const Contact& contact) { return !IsOwn(contact); };
  const auto is_better = [this](Contact& contact, const View&) {
    const Time now = options_.clock->Now();
    const bool differs =
        contact.change_after == Duration::zero() && change_after_ > Duration::zero();
    contact.better_since = differs ? std::min(contact.better_since, now) : kNever;
    return differs && now - contact.better_since >= change_after_;
  };
  AskForView(is_other, is_better, options_.node_timeout, [](const Status&) {});
}

void Contacts::AskForView(Filter among, Wanted wanted, Duration patience,
                          std::function<void(const Status&)> done) {
  auto check = [this, known = view_, wanted = std::move(wanted)](
                   Contact& contact, const remoting::SystemBody& answer) {
    const StatusOr<ViewPtr> read = ReadMembers(answer);
    if (!read.ok()) return read.status();
    const ViewPtr& view = *read != nullptr ? *read : known;
    if (view == nullptr) return absl::DataLossError("the answer of a node has no members");
    contact.change_after = ReadChangeAfter(answer);
    if (view_ == nullptr) {
      first_seed_ = view->hash_seed;
    } else if (contact.was_in_first && view->hash_seed != view_->hash_seed) {
      // The first datacenter may have begun again. While the client can still use it, this is rather
      // the address of a load balancer for several.
      if (view_->hash_seed != first_seed_ || wanted(contact, *view)) first_seed_ = view->hash_seed;
    }
    NoteSeed(contact, view->hash_seed);
    if (!wanted(contact, *view)) return absl::UnavailableError("it has other members than before");
    change_after_ = contact.change_after;
    if (change_after_ == Duration::zero()) {
      for (const ContactPtr& other : contacts_) other->better_since = kNever;
    }
    Learn(view);
    return absl::OkStatus();
  };
  Start({.body = MembersRequestFor(view_),
         .deadline = TimeAfter(options_.clock->Now(), patience),
         .done =
             [done = std::move(done)](const StatusOr<remoting::SystemBody>& answer) {
               done(answer.ok() ? absl::OkStatus() : ReadMembers(answer).status());
             },
         .among = std::move(among),
         .check = std::move(check)});
}

void Contacts::NoteSeed(Contact& contact, uint64_t seed) const {
  contact.seed = seed;
  contact.was_in_first |= contact.is_given && seed == first_seed_;
}

void Contacts::SetConnected(const remoting::ProcessId& process, bool is_connected) {
  if (is_connected) {
    connected_.insert(process);
  } else {
    connected_.erase(process);
  }
}

bool Contacts::HasLostMembers() const {
  return view_ != nullptr && std::ranges::none_of(view_->members, [this](const Member& member) {
           return connected_.contains(member.process_id);
         });
}

void Contacts::Learn(const ViewPtr& view) {
  // A node may lag behind the one that was asked before.
  const bool is_same_datacenter = view_ != nullptr && view_->hash_seed == view->hash_seed;
  const bool began_again = view != view_ && !connected_.empty() && HasLostMembers();
  if (is_same_datacenter && view->version <= view_->version && !began_again) return;
  view_ = view;
  std::map<std::string_view, const Member*> members;
  for (const Member& member : view->members) {
    if (member.state == MemberState::kActive) members[member.address] = &member;
  }
  std::erase_if(contacts_, [&](const ContactPtr& contact) {
    const auto found = members.find(contact->peer.address);
    contact->peer.process_id = {};
    if (found == members.end()) return !contact->is_given;
    contact->peer.process_id = found->second->process_id;
    NoteSeed(*contact, view->hash_seed);
    members.erase(found);
    return false;
  });
  for (const auto& [address, member] : members) {
    contacts_.push_back(std::make_shared<Contact>());
    contacts_.back()->peer = member->peer();
    contacts_.back()->seed = view->hash_seed;
  }
}

}  // namespace quern::cluster
