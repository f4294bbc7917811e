// A Stage is all that the processes of a run share: the ledger, the clock and the trace. A Site is the part
// of one stream in one process; its grains and actors do their work through it.

#ifndef QUERN_TESTS_STORM_SITE_H_
#define QUERN_TESTS_STORM_SITE_H_

#include <chrono>
#include <iosfwd>
#include <memory>
#include <string>

#include "absl/synchronization/mutex.h"
#include "ledger.h"
#include "ledger_file.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_group.h"

namespace quern::storm {

// The message that carries a piece.
struct Job {
  int32_t id = 0;
  bool is_light = false;  // the receiver only stores it
};

struct Wait {
  int64_t ms = 0;
};
// The Api of the grain that does the work of a stream with `nested`.
struct ProviderApi : Protocol<void(Wait)> {
  static constexpr std::string_view kKind = "provider";
};

// A timeout that no wait of a handler reaches.
inline constexpr Duration kLongTimeout = std::chrono::minutes(5);

inline Duration FromMillis(Millis time) { return std::chrono::milliseconds(time); }

struct Stage {
  // Returns 0 until the load begins.
  Millis Now() const;
  void Trace(int node, const std::string& text) const;
  // Writes a change to the file, if there is one.
  void Note(Change change, const Piece& piece) const;
  // Notes that a piece was set aside in plain view, unless `why` is OK.
  void GiveUp(int id, const Status& why);

  Ledger ledger;
  std::ostream* trace = nullptr;
  const Clock* clock = nullptr;
  Time start = kNever;

  // Only real processes need these.
  const LedgerFile* file = nullptr;
  bool is_subscribed = false;  // another process lets the accounts follow their topics
  absl::Mutex mutex = {};      // for the containers that handlers fill
};

struct Site {
  Piece& piece(int id) const { return stage->ledger.pieces[id]; }
  // Returns the name of a kind of this stream.
  std::string Kind(std::string_view role) const;

  // Does the work of a piece, with the troubles that it meets. `worker` names the caller. May throw.
  Status Work(const Job& job, System& system, const std::string& worker) const;
  // These note how a handler has ended, and return that.
  Status Finish(int id, const Status& result) const;
  Status Interrupt(int id, const Status& error) const;
  // Returns true while actors stash their work.
  bool IsClosed() const;

  // Return the options of the stream.
  GrainOptions OptionsOfGrains(std::string_view role) const;
  SpawnOptions OptionsOfActors() const;

  Stage* stage = nullptr;
  const Stream* stream = nullptr;
  int node = 0;
  uint32_t release = 1;  // of the program
};

// Returns the entry of `kinds` for ProviderApi.
std::function<Status(System&)> ProviderKind();

// Returns the answer of an ask, or the result of a tell as a Status.
template <typename Api>
Status Deliver(const Ref<Api>& receiver, const Piece& piece) {
  if (piece.is_ask) return receiver.Ask(Job{piece.id}, FromMillis(piece.timeout));
  const TellResult result = receiver.Tell(Job{piece.id});
  if (result == TellResult::kAccepted) return absl::OkStatus();
  return absl::UnavailableError("the tell is refused: " + std::string(TellResultName(result)));
}

// The base of the grains. It takes the time of the stream to start and to stop.
template <typename Api>
class SiteGrain : public Grain<Api> {
 public:
  explicit SiteGrain(const Site& site) : site_(site) {}

  Status OnActivate() override {
    site_.stage->Trace(site_.node, this->id().ToString() + " activates");
    return site_.stream->start_ms == 0 ? Status() : SleepFor(FromMillis(site_.stream->start_ms));
  }
  void OnDeactivate(const Status& why) override {
    site_.stage->Trace(site_.node, this->id().ToString() + " deactivates: " + why.ToString());
    if (site_.stream->stop_ms != 0) SleepFor(FromMillis(site_.stream->stop_ms)).IgnoreError();
  }

 protected:
  const Site& site() const { return site_; }

  void CountMessage(const Job& job) {
    if (site_.piece(job.id).role == Role::kImpatient) return;
    if (++messages_ == site_.stream->deactivate_every) this->DeactivateSoon();
  }

 private:
  const Site site_;
  int messages_ = 0;
};

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_SITE_H_
