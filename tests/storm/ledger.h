// The Ledger of a run lists each piece of work and what has become of it, and each trouble. The service
// writes it, and the oracles read nothing else. Times count from the start of the load.

#ifndef QUERN_TESTS_STORM_LEDGER_H_
#define QUERN_TESTS_STORM_LEDGER_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "plan.h"
#include "promises.h"
#include "quern/runtime/epoch.h"
#include "quern/runtime/status.h"

namespace quern::storm {

enum class Role : uint8_t { kRegular, kImpatient, kFlood };

// A source of pieces. It sends from one node at a time.
struct Caller {
  Feature stream = Feature::kGrain;
  Role role = Role::kRegular;
  int node = 0;                  // which it prefers, among the first nodes
  std::vector<int> pieces = {};  // in the order of their times
};

struct Piece {
  // Returns the time at which its outcome was there: the answer of an ask, or else the end of the work.
  std::optional<Millis> ended() const { return is_ask ? answered : done; }
  bool is_accepted() const { return answered && answer.ok(); }

  // The plan decides these.
  int id = 0;
  Feature stream = Feature::kGrain;
  int caller = 0;
  Role role = Role::kRegular;
  int key = 0;
  Millis due = 0;
  Millis timeout = 0;
  bool is_ask = false;
  int throws = 0;  // on so many tries
  int copies = 0;  // as StoredCopies()

  // The sender notes these.
  std::optional<Millis> sent = {};
  int node = 0;
  std::optional<Millis> answered = {};
  Status answer = {};
  bool was_in_doubt = false;  // an earlier try had an unknown outcome

  // The receivers note these.
  int tries = 0;
  int times_done = 0;
  int repeated_steps = 0;
  std::optional<Millis> done = {};  // for the first time
  Status interrupted = {};          // the error of a wait or a save of its handler
  Status given_up = {};             // the reason, if it was set aside in plain view
  int stored = 0;                   // the copies that the audit has found
};

// An event as it has happened. A deploy leaves one for each stop and each start of a node.
struct Trouble {
  Event event = {};
  Millis from = 0;
  Millis until = 0;
  std::vector<int> nodes = {};
  bool is_stop = false;  // the nodes have shut down gracefully
  Status result = {};    // of the stop or drain
};

struct Activation {
  Feature stream = Feature::kGrain;
  int key = 0;
  int node = 0;
  Millis from = 0;
  std::optional<Millis> until = {};
  Epoch epoch = {};
};

// A failure of the run itself, such as an audit that gets no answer.
struct Mishap {
  std::optional<Feature> stream = {};
  std::string what = {};
  Status why = {};
};

struct Ledger {
  // Lists the callers, their pieces, and the troubles of handlers.
  explicit Ledger(Plan its_plan);

  // Returns the trouble of this kind that the stream has at that time, or null.
  const Trouble* Find(EventKind kind, Feature stream, Millis at) const;

  Plan plan;
  std::vector<Caller> callers;
  std::vector<Piece> pieces;  // by their ids
  std::vector<Trouble> troubles;
  std::vector<Activation> activations;
  std::vector<Mishap> mishaps;
  std::map<int, std::string> datacenter_of;  // by node
};

// These return one line for a story.
std::string Describe(const Piece& piece);
std::string Describe(const Trouble& trouble);
std::string Seconds(Millis time);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_LEDGER_H_
