// A Replay is one run of a workflow's code, from its top to its next wait. It compares each call of the Flow with
// the recorded entries, and sends new ones to the grain. Owner only, except for Interrupt(), is_over(),
// SetCancelled() and open_steps().

#ifndef QUERN_DURABLE_SRC_WORKFLOW_REPLAY_H_
#define QUERN_DURABLE_SRC_WORKFLOW_REPLAY_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quern/workflow/internal/host.h"
#include "workflow/open_steps.h"
#include "workflow/verdict.h"

namespace quern::workflow {

// The messages that all grains of workflows take.
struct OwnApi : Protocol<Noted(Note), void(End), void(Resume), void(ScheduleTick)> {
  static constexpr std::string_view kKind = "quern.workflow";  // never used: each has its own
};

class Replay {
 public:
  // A run needs this beside the record.
  struct Start {
    Doubt doubt = {};
    std::map<uint32_t, Outcome> outcomes = {};  // of the chunks
    size_t room_for_chunks = 0;
    bool may_fan_out = true;  // the last release cannot read a large All()
  };
  // The steps of one All().
  struct Parallel {
    std::string name;
    std::string type;
    uint32_t first = 0;
    uint32_t count = 0;
  };
  // Runs an attempt, and sets the status by which it is judged if that is not the one of its result.
  using Work = std::function<Bytes(const Attempt&, Status& verdict)>;

  Replay(System& system, const GrainId& id, std::shared_ptr<const Program> program,
         const Record& record, Start start);

  // Runs the code, and reports its end. Call it in the handler of an actor. Suspends.
  void Run();
  // Runs the code over the recorded entries, but neither runs a step nor reports anything. Any thread may call it.
  //   FAILED_PRECONDITION  Run() would stall.
  Status Rehearse();
  // Keeps it from running and recording further steps. It must precede the stop of that actor, whose errors are
  // not those of a step.
  void Interrupt() { is_over_ = true; }
  bool is_over() const { return is_over_; }
  // Says whether a cancellation waits for the present step.
  void SetCancelled(bool is) { is_cancelled_ = is; }
  bool is_cancelled() const { return is_cancelled_; }
  OpenSteps& open_steps() { return open_steps_; }

  uint64_t number() const { return number_; }
  System& system() const { return system_; }
  const GrainId& id() const { return grain_id_; }
  const Program& program() const { return *program_; }
  uint32_t version() const { return version_; }
  WallTime started() const { return started_; }
  const Ref<OwnApi>& grain() const { return grain_; }

  // ---- For the Flow

  // Give the call the next positions. They stall if another call is recorded there, or if none may begin now.
  uint32_t Expect(Entry call);
  // `bytes_min` is the size of the smallest value that its steps return.
  Parallel ExpectAll(std::string name, std::string type, size_t count, size_t bytes_min);
  bool runs_steps() const { return continues() && !is_rehearsal_; }
  bool continues() const { return !end_.has_value() && !is_over_; }

  // Returns true if the step needs an attempt now. `all` is null for a single step.
  bool IsDue(uint32_t position, const Parallel* all) const;
  // Returns the steps of the All() that have failed, and are due again.
  std::vector<uint32_t> DueAgain(const Parallel& all) const;
  // Gives the step an entry unless it has one, so that changed code cannot take its place and its key. Without a
  // position, it does so for the first step of an All() of which nothing is recorded. Suspends.
  void Announce(std::optional<uint32_t> position, const Parallel& all, const StepPolicy& policy);
  // Makes that attempt, and records its result. Suspends.
  void Try(uint32_t position, const Parallel* all, const StepPolicy& policy, const Work& work);
  // Returns the message that records a final result.
  Note NoteOf(uint32_t position, Bytes result) const;
  // Notes that the transaction at this position can now fail only by its commit.
  void BeginCommit(uint32_t position) { committing_ = position; }

  // Return the results of the call, or call Leave() to wait for them.
  Bytes ResultAt(uint32_t position);
  std::vector<Bytes> ResultsOf(const Parallel& all);
  // Only the first end counts.
  void EndWith(End::Cause cause, Bytes outcome);
  void Stall(const std::string& why) { EndWith(End::kStalls, absl::FailedPreconditionError(why)); }
  // Unwinds Run(). If that has been done before, returns CANCELLED.
  Status Leave();

 private:
  void RunCode();
  // Returns nothing if the function has stalled the workflow, or was unwound.
  std::optional<Bytes> Guarded(const std::string& what, const std::function<Bytes()>& function);
  void CheckMayBegin(const std::string& name);
  void StallForChange(uint32_t position, const std::string& was, const std::string& is);
  // Returns the FanOut of a large All(), or null until one of its steps has ended.
  const FanOut* FanOutOf(const Parallel& all) const;
  // Runs the function of a step. Returns the note to store, if any.
  std::optional<Note> Attempted(uint32_t position, const StepPolicy& policy, const Work& work);
  void NoteFailure(Entry& step, const StepPolicy& policy, const Status& error);
  void StoreBegin(uint32_t position, const Parallel* all, const StepPolicy& policy);
  // Stores `done_` along with the note. Suspends.
  void Store(Note note);
  void OnStored(uint32_t position, const Entry& step);
  void Fold(const Note& note);
  std::string KeyOf(uint32_t position) const;
  template <typename M>
  auto Send(const M& message);

  System& system_;
  const GrainId grain_id_;
  const Ref<OwnApi> grain_;
  const std::shared_ptr<const Program> program_;
  const uint64_t number_;  // never 0
  const uint32_t version_;
  const WallTime started_;
  const std::string id_;
  const Value input_;
  std::map<uint32_t, Entry> entries_;
  std::map<uint32_t, FanOut> fan_outs_;
  std::map<uint32_t, Outcome> outcomes_;
  size_t room_for_chunks_;
  const bool may_fan_out_;
  const bool has_chunks_;
  OpenSteps open_steps_;
  uint32_t next_ = 0;
  // The doubt is about this call: the first one without an entry, or one whose entry has not ended.
  bool is_at_open_call_ = false;
  size_t failing_steps_ = 0;  // of the present All()
  int running_steps_ = 0;
  int leaves_ = 0;
  bool is_rehearsal_ = false;
  std::optional<uint32_t> committing_;
  std::optional<Done> done_;  // is not stored yet
  std::optional<End> end_;
  std::atomic<bool> is_cancelled_{false};
  std::atomic<bool> is_over_{false};
};

}  // namespace quern::workflow

#endif  // QUERN_DURABLE_SRC_WORKFLOW_REPLAY_H_
