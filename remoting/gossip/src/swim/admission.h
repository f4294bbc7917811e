// Both sides of a join. With a Hello the two members check each other, and change nothing. An
// exchange of state follows if both agree, so a refused member never appears in a view.
//
// The acceptor refuses an incompatible version, and a joiner whose address it cannot dial. If a
// live member has the joiner's id or name, the acceptor dials that member, and refuses only if it
// answers. Duplicates that meet when clusters merge pass no such check: two members with one name
// both stay, and the younger of two processes with one id stops.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_ADMISSION_H_
#define QUERN_GOSSIP_SRC_SWIM_ADMISSION_H_

#include <memory>
#include <string>

#include "swim/prober.h"
#include "swim/synchronizer.h"
#include "swim/view.h"

namespace quern::gossip {

class Admission {
 public:
  Admission(SwimContext& context, View& view, Prober& prober, Synchronizer& synchronizer)
      : context_(context), view_(view), prober_(prober), synchronizer_(synchronizer) {}

  // Works as Membership::Join().
  void Join(const std::string& address, bool reconnect, Membership::Done done);

  void OnHello(const Peer& from, const v1::SwimPacket& hello, Respond respond);

 private:
  struct Refusal {
    std::string kind;  // for the statistics; empty if the member is accepted
    std::string reason;
  };
  // A joiner whose checks are under way. The callbacks of the checks share it.
  struct Candidate {
    Peer peer;
    bool reconnect = false;
    Respond respond;
    int open_checks = 0;
    Refusal refusal{};
  };

  // Returns the peer that has answered a Hello, or why the join ends here.
  StatusOr<Peer> ReadAnswer(const std::string& bytes, bool reconnect);
  Refusal Screen(const v1::MemberRecord& record, bool reconnect) const;
  void CheckNewcomer(const v1::MemberRecord& record, const std::shared_ptr<Candidate>& candidate);
  // Dials `peer`, and refuses the candidate unless it answers exactly if `must_answer`.
  void Check(const std::shared_ptr<Candidate>& candidate, const Peer& peer, bool must_answer,
             Refusal refusal);
  void Conclude(const Candidate& candidate);

  SwimContext& context_;
  View& view_;
  Prober& prober_;
  Synchronizer& synchronizer_;
  size_t candidates_ = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_ADMISSION_H_
