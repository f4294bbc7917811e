// A Replay is one run of a workflow's code, from its top to its next wait. It compares each call of the Flow with
// the recorded entries, and sends new ones to the grain. Owner only, except for Interrupt() and is_over().

#ifndef QUERN_DURABLE_SRC_WORKFLOW_REPLAY_H_
#define QUERN_DURABLE_SRC_WORKFLOW_REPLAY_H_

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "quern/workflow/internal/host.h"

namespace quern::workflow {

// The messages that all grains of workflows take.
struct OwnApi : Protocol<Noted(Note), void(End), void(Resume), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "quern.workflow";  // never used: each has its own
};

class Replay {
 public:
  Replay(System& system, const GrainId& id, std::shared_ptr<const Program> program,
         const Record& record);

  // Runs the code, and reports its end. Call it in the handler of an actor. Suspends.
  void Run();
  // Runs the code over the recorded entries, but neither runs a step nor reports anything. Any thread may call it.
  //   FAILED_PRECONDITION  Run() would stall.
  Status Rehearse();
  // Keeps it from running and recording further steps. It must precede the stop of that actor, whose errors are
  // not those of a step.
  void Interrupt() { is_over_ = true; }
  bool is_over() const { return is_over_; }

  uint64_t number() const { return number_; }
  System& system() const { return system_; }
  const std::string& key() const { return key_; }
  const Program& program() const { return *program_; }
  uint32_t version() const { return version_; }
  const Ref<OwnApi>& grain() const { return grain_; }

  // ---- For the Flow

  // Gives the call the next position. Stalls if another call is recorded there, or if none may begin now.
  uint32_t Expect(Entry call);
  const Entry& entry(uint32_t position) const { return entries_.at(position); }
  bool runs_steps() const { return continues() && !is_rehearsal_; }
  bool continues() const { return !end_.has_value() && !is_over_; }

  // Makes an attempt if the step is due, and records its result. Suspends.
  void Try(uint32_t position, const StepPolicy& policy,
           const std::function<Bytes(const Attempt&)>& work);
  // Returns the message that records a final result.
  Note NoteOf(uint32_t position, Bytes result) const;
  // Notes that the transaction at this position can now fail only by its commit.
  void BeginCommit(uint32_t position) { committing_ = position; }

  // Returns the result of the entry, or calls Leave() to wait for it.
  Bytes ResultAt(uint32_t position);
  // Only the first end counts.
  void EndWith(End::Cause cause, Bytes outcome);
  void Stall(const std::string& why) { EndWith(End::kStalls, absl::FailedPreconditionError(why)); }
  // Unwinds Run(). If that has been done before, returns CANCELLED.
  Status Leave();

 private:
  void RunCode();
  // Returns nothing if the function has stalled the workflow, or was unwound.
  std::optional<Bytes> Guarded(const std::string& what, const std::function<Bytes()>& function);
  void Store(Note note);
  template <typename M>
  auto Send(const M& message);

  System& system_;
  const Ref<OwnApi> grain_;
  const std::string key_;
  const std::shared_ptr<const Program> program_;
  const uint64_t number_;  // never 0
  const uint32_t version_;
  const std::string id_;
  const Value input_;
  std::map<uint32_t, Entry> entries_;
  uint32_t next_ = 0;
  int open_steps_ = 0;
  int leaves_ = 0;
  bool is_rehearsal_ = false;
  std::optional<uint32_t> committing_;
  std::optional<End> end_;
  std::atomic<bool> is_over_{false};
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_REPLAY_H_
