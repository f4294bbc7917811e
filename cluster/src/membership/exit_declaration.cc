#include "membership/exit_declaration.h"

#include <optional>
#include <string>
#include <utility>

namespace quern::cluster::internal {
namespace {

// A declaration while it is checked. Callbacks carry copies of it.
struct Declaration {
  void Probe() const {
    context->port->ProbeMember(member.peer(), context->options.lease.renew_timeout,
                               context->Posted([self = *this](remoting::ProbeResult result) {
                                 if (result != remoting::ProbeResult::kSameProcess) {
                                   return self.ReadLease(std::nullopt);
                                 }
                                 self.Refuse("it answers at " + self.member.address);
                               }));
  }

  // `moves` is SeenLease::moves of the first read.
  void ReadLease(std::optional<int> moves) const {
    evictor->leases().Read(member.process_id, [self = *this, moves](const Status& read) {
      if (read.ok()) return self.OnRead(moves);
      self.done(absl::UnavailableError("down " + self.member.node_id +
                                       ": read its lease: " + std::string(read.message())));
    });
  }

  void OnRead(std::optional<int> moves) const {
    const SeenLease* const seen = evictor->leases().Find(member.process_id);
    if (seen == nullptr) return done(absl::OkStatus());  // it has left the view meanwhile
    if (moves && seen->moves > *moves) return Refuse("it renews its lease");
    // A holder renews ten times per length.
    const Duration gap = seen->length / 20 * 3;
    if (!moves && seen->silent_when_read < gap && !evictor->leases().HasEnded(member)) {
      context->After(gap, [self = *this, first = seen->moves] { self.ReadLease(first); });
      return;
    }
    evictor->DeclareExit(member.process_id, "an operator has declared its exit");
    done(absl::OkStatus());
  }

  void Refuse(const std::string& sign_of_life) const {
    done(absl::FailedPreconditionError("down " + member.node_id + ": it has not exited, because " +
                                       sign_of_life + "; end its process, or leave out --exited"));
  }

  MembershipContext* context;
  Evictor* evictor;
  Member member;
  std::function<void(Status)> done;
};

}  // namespace

void DeclareExit(MembershipContext& context, Evictor& evictor, const Member& member,
                 std::function<void(Status)> done) {
  const Declaration declaration{&context, &evictor, member, std::move(done)};
  if (member.process_id == context.self())
    return declaration.Refuse("it is the node that was asked");
  declaration.Probe();
}

}  // namespace quern::cluster::internal
