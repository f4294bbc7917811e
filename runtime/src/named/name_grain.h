// A NameGrain is the name of a named actor. Its activation owns the actor, so the directory places
// the actor, and epochs and the lease fence it (docs/internals/cluster.md).
//
// The name is taken while the record exists, or while a pinned actor runs, which has none. The keeper
// has the name before the record is written and until it is cleared, so a crash at any point leaves no
// record without an actor.

#ifndef QUERN_RUNTIME_SRC_NAMED_NAME_GRAIN_H_
#define QUERN_RUNTIME_SRC_NAMED_NAME_GRAIN_H_

#include <memory>

#include "named/name_protocol.h"
#include "named/named_kinds.h"
#include "named/tenancy.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/state.h"

namespace quern::internal {

class NameGrain final : public Grain<NameApi> {
 public:
  explicit NameGrain(NamedKind& kind);

  Status OnActivate() override;
  void OnDeactivate(const Status& why) override;

  Status On(const SpawnName& spawn, Context& context);
  Status On(const FindNameRequest&);
  Status On(const StopName&);
  Status On(const OrderName& request);

  // The handler of all messages of the actor's Api.
  static void Forward(void* self, Envelope* envelope, Context& context);

 private:
  bool taken() const { return tenancy_ != nullptr || record_.exists(); }
  // Returns the actor, or why there is none.
  StatusOr<CellPtr<Cell>> Actor() const;
  std::string Title() const;

  // Waits for the end of the stopping actor, and leaves the present spawn to the next activation.
  Status SpawnAfterEnd(Turn& turn);
  Status Start(const NameRecord& record);
  // Returns false if there is no record yet, and this node takes no new names.
  StatusOr<bool> Keep();
  Status CloseRecord();
  // Repeats a CloseRecord() that has failed with `failure`, for as long as this node owns the name. Suspends.
  Status CloseRecordAgain(Status failure);

  NamedKind& kind_;
  Activation& activation_;
  State<NameRecord> record_{this};
  std::shared_ptr<Tenancy> tenancy_;
  bool restored_ = false;  // an earlier activation has written the record
  Status start_failure_;   // why the actor of the record does not run
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NAMED_NAME_GRAIN_H_
