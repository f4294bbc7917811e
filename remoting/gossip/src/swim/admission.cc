#include "swim/admission.h"

#include <utility>

#include <absl/strings/str_cat.h>

namespace quern::gossip {

void Admission::Join(const std::string& address, bool reconnect, Membership::Done done) {
  v1::SwimPacket hello;
  hello.mutable_hello()->set_reconnect(reconnect);
  view_.Write(view_.self(), hello, view_.self().member.metadata.version());
  const auto on_reply = [this, address, reconnect,
                         done = std::move(done)](const StatusOr<std::string>& bytes) {
    if (!bytes.ok()) return done(bytes.status());
    const StatusOr<Peer> peer = ReadAnswer(*bytes, reconnect);
    if (peer.ok()) return synchronizer_.Sync(*peer, done);
    done(Status(peer.status().code(),
                absl::StrCat("cannot join ", address, ": ", peer.status().message())));
  };
  context_.carrier.Call({address, {}}, Channel::kSwim, hello.SerializeAsString(),
                        context_.timing.call_timeout, context_.lifetime.Guard(on_reply));
}

StatusOr<Peer> Admission::ReadAnswer(const std::string& bytes, bool reconnect) {
  v1::SwimPacket answer;
  if (!answer.ParseFromString(bytes) || !answer.has_hello()) {
    return absl::DataLossError("its answer is malformed");
  }
  if (const std::string& reason = answer.hello().refusal(); !reason.empty()) {
    return absl::FailedPreconditionError(reason.substr(0, limits::kRefusalBytesMax));
  }
  if (answer.records().empty() || !CheckRecord(answer.records(0)).ok()) {
    return absl::DataLossError("its record is malformed");
  }
  const v1::MemberRecord& record = answer.records(0);
  if (const Refusal refusal = Screen(record, reconnect); !refusal.kind.empty()) {
    context_.stats.problems[refusal.kind] += 1;
    return absl::FailedPreconditionError(refusal.reason);
  }
  const Peer peer{record.address(), MemberId::FromBytes(record.id())->bytes};
  if (MemberEntry* known = view_.table().Find(IdOf(peer))) view_.Reconnect(*known);
  // The second record is an accusation of this member, which must be refuted before the exchange.
  if (answer.records_size() > 1) view_.Apply(answer.records(1), peer, View::Source::kSync);
  return peer;
}

Admission::Refusal Admission::Screen(const v1::MemberRecord& record, bool reconnect) const {
  const Member& own = view_.self().member;
  if (!view_.active()) return {"left", own.ToString() + " has left its cluster"};
  if (record.state() != v1::MemberRecord::STATE_ALIVE) {
    return {"left", record.address() + " has left its cluster; start a new member"};
  }
  if (std::string conflict = view_.VersionConflict(record); !conflict.empty()) {
    return {"version", std::move(conflict)};
  }
  const MemberEntry* known = view_.table().Find(*MemberId::FromBytes(record.id()));
  if (known == &view_.self()) {
    return {"duplicate_id", own.ToString() + " has the same id; give each member its own"};
  }
  const bool same_run = known != nullptr && known->run == record.run();
  if (!same_run && !own.name.empty() && own.name == record.name()) {
    return {"duplicate_name", own.ToString() + " has the same name; give each member its own"};
  }
  if (same_run && known->shun == MemberEntry::Shun::kDisconnected && !reconnect) {
    return {"disconnected", "the two members were disconnected on purpose; call Join() to undo it"};
  }
  return {};
}

void Admission::OnHello(const Peer& from, const v1::SwimPacket& hello, Respond respond) {
  if (hello.records().empty() || !CheckRecord(hello.records(0)).ok() ||
      hello.records(0).id() != IdOf(from).view()) {
    context_.Report("malformed", "dropped a join; check the peer's version", from.address);
    return respond(absl::DataLossError("the joiner's record is malformed"));
  }
  if (candidates_ >= limits::kAdmissionsMax || !view_.HasRoom()) {
    context_.Report("too_many_joins", "refused a join: too many joins or members", from.address);
    return respond(absl::ResourceExhaustedError(
        absl::StrCat(view_.self().member.address, " has too many joins or members; try again")));
  }
  const v1::MemberRecord& record = hello.records(0);
  const bool reconnect = hello.hello().reconnect();
  const auto candidate =
      std::make_shared<Candidate>(Candidate{.peer = {record.address(), from.process_id},
                                            .reconnect = reconnect,
                                            .respond = std::move(respond),
                                            .refusal = Screen(record, reconnect)});
  candidates_ += 1;
  const MemberEntry* known = view_.table().Find(IdOf(from));
  if (candidate->refusal.kind.empty() && (known == nullptr || known->run != record.run())) {
    return CheckNewcomer(record, candidate);
  }
  Conclude(*candidate);
}

void Admission::CheckNewcomer(const v1::MemberRecord& record,
                              const std::shared_ptr<Candidate>& candidate) {
  Check(candidate, candidate->peer, true,
        {"unreachable",
         absl::StrCat(view_.self().member.address, " cannot reach the joiner at ", record.address(),
                      ": either the joiner lacks the key or passphrase that is first at the "
                      "others, or it must "
                      "advertise an address that they can dial")});
  for (MemberEntry* entry : view_.table().peers()) {
    const Member& rival = entry->member;
    const bool same_id = rival.id.view() == record.id();
    if (rival.address == record.address()) {
      if (!same_id) prober_.CheckExit(*entry);
    } else if (same_id || (!rival.name.empty() && rival.name == record.name())) {
      // A member that has restarted elsewhere need not wait until its old process is found failed.
      const std::string what = same_id ? "id" : "name";
      Check(candidate, PeerOf(rival), false,
            {"duplicate_" + what, absl::StrCat(rival.ToString(), " has the same ", what,
                                               " and is running; give each member its own")});
    }
  }
}

void Admission::Check(const std::shared_ptr<Candidate>& candidate, const Peer& peer,
                      bool must_answer, Refusal refusal) {
  candidate->open_checks += 1;
  const auto on_result = [this, candidate, must_answer,
                          refusal = std::move(refusal)](remoting::ProbeResult result) {
    if ((result == remoting::ProbeResult::kSameProcess) != must_answer) {
      candidate->refusal = refusal;
    }
    if (--candidate->open_checks == 0) Conclude(*candidate);
  };
  context_.carrier.Probe(peer, context_.timing.call_timeout / 2,
                         context_.lifetime.Guard(on_result));
}

void Admission::Conclude(const Candidate& candidate) {
  candidates_ -= 1;
  v1::SwimPacket answer;
  answer.mutable_hello()->set_refusal(candidate.refusal.reason);
  if (candidate.refusal.kind.empty()) {
    MemberEntry* known = view_.table().Find(IdOf(candidate.peer));
    if (known != nullptr && candidate.reconnect) view_.Reconnect(*known);
    view_.Write(view_.self(), answer, view_.self().member.metadata.version());
    view_.WriteAccusation(IdOf(candidate.peer), answer);
  } else {
    context_.Report(candidate.refusal.kind, "refused a join: " + candidate.refusal.reason,
                    candidate.peer.address);
  }
  candidate.respond(answer.SerializeAsString());
}

}  // namespace quern::gossip
