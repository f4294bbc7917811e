// A Plan is all that one run of the storm does: its cluster, its streams of work and its events. A seed
// chooses one (choose_plan.h). Its text can be run again, and leaves out what has its default:
//
//   world seed=7 seconds=20
//   stream router tells=1 work_ms=250
//   event resize stream=router at_ms=3000
//
// Value types.

#ifndef QUERN_TESTS_STORM_PLAN_H_
#define QUERN_TESTS_STORM_PLAN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quern::storm {

// The way that the work of a stream takes. The comments say what Stream::variant chooses.
enum class Feature : uint8_t {
  kGrain,
  kStateless,
  kRelay,        // through a grain to another; 1: the first one asks although it was told
  kKeyed,        // asks that are repeated under an idempotency key; 1: through another grain
  kTransaction,  // 1: a grain runs it under a key; 2: plain calls are mixed in
  kWorkflow,     // 1: a grain does the work of the step; 2: it also sleeps and awaits a signal
  kOutbox,
  kProducer,  // 1: a durable one of a grain
  kReminder,
  kProjection,
  kTopic,
  kDurableTopic,
  kQueue,
  kChannel,
  kWorkPool,  // 1: the workers are grains; 2: they are on all nodes
  kActor,
  kChild,   // a parent forwards to children that it spawns at their first use
  kRouter,  // round robin, random, least mailbox or consistent hash
  kRemoteActor,
  kRemoteRouter,  // as kRouter, over an actor of each node
  kNamedActor,    // 1: a singleton
};
inline constexpr int kFeatures = 21;

// The comments say what Event::amount means.
enum class EventKind : uint8_t {
  // These concern the cluster.
  kDeploy,  // 1: each node gets its replacement before it stops
  kScaleOut,
  kScaleIn,
  kDrainNode,
  kDrainDatacenter,  // 1: its nodes also stop
  kClockJump,        // the seconds by which the wall clock of one node is wrong
  kAllClocksJump,
  // These concern one stream.
  kResize,
  kPassivate,
  kThrow,      // the milliseconds between two pieces whose handlers throw once
  kPoison,     // the same, but they always throw
  kImpatient,  // the timeout of a further caller, in milliseconds
  kStash,
  kSlow,    // the milliseconds that work on the first key takes
  kHang,    // the provider behind the first key does not answer; the timeout of a call, if any
  kOutage,  // that provider answers UNAVAILABLE
  kFailingStart,  // OnActivate() of the first key returns UNAVAILABLE
  kOverload,      // further callers send this multiple of the capacity to the first key
  // These are faults.
  kCrash,
  kPause,
  kPartition,
  kIsolate,
  kStoreFaults,
  kCrashDatacenter,
  kIsolateDatacenter,
};
inline constexpr int kEventKinds = 25;

inline bool IsFault(EventKind kind) { return kind >= EventKind::kCrash; }
inline bool ConcernsStream(EventKind kind) { return kind >= EventKind::kResize && !IsFault(kind); }

// Says where the grains of a stream live if there are datacenters.
enum Scope : int { kClaimed, kGlobalByRule, kMirrored, kPerDatacenter, kFixedHome };

struct World {
  int seed = 1;         // of the TestCluster
  int seconds = 20;     // for which the callers send
  int datacenters = 0;  // 0: a cluster that is no datacenter
  int nodes = 2;        // per datacenter
  int lease_s = 20;
  int database = 0;  // 1: state is in a database instead of the control plane
  int round_trip_ms = 20;
};

struct Stream {
  Feature feature = Feature::kGrain;  // no two streams of a plan have the same
  int variant = 0;
  int tells = 0;  // 1: its callers tell, where they have the choice
  int callers = 1;
  int node = 0;  // of its first caller
  int period_ms = 1000;
  int burst = 1;  // the pieces that a caller sends in each period
  int keys = 1;
  int work_ms = 10;
  int timeout_ms = 30'000;
  int idle_ms = 0;           // the idle timeout of grains, or passivate_after of actors
  int deactivate_every = 0;  // DeactivateSoon(), or passivate_after_messages
  int start_ms = 0;          // the time that OnActivate() or OnStart() takes
  int stop_ms = 0;           // the time that OnDeactivate() or OnStop() takes
  int nested = 0;            // 1: a handler asks another grain to do the work
  int reentrant = 0;
  int save_soon = 0;
  int eager = 0;
  int placement = 0;  // a PlacementStrategy
  int scope = kClaimed;
  int mailbox = 0;  // its capacity
  int width = 0;    // of the All() of a workflow
};

struct Event {
  bool operator==(const Event&) const = default;

  EventKind kind = EventKind::kDeploy;
  Feature stream = Feature::kGrain;
  int at_ms = 1000;
  int for_ms = 1000;
  int node = 0;  // counts among the running nodes; that of an impatient caller from its stream's
  int amount = 0;
};

struct Plan {
  // Returns null if the plan has no such stream.
  const Stream* Find(Feature feature) const;

  World world = {};
  std::vector<Stream> streams = {};
  std::vector<Event> events = {};
};

// A number of a plan, by its name in the text.
template <typename Part>
struct Field {
  std::string_view name;
  int Part::* member;
};
const std::vector<Field<World>>& FieldsOf(const World&);
const std::vector<Field<Stream>>& FieldsOf(const Stream&);
const std::vector<Field<Event>>& FieldsOf(const Event&);

std::string NameOf(Feature feature);
std::string NameOf(EventKind kind);

std::string ToText(const Plan& plan);
// Returns nothing if the text has an unknown word.
std::optional<Plan> PlanFromText(const std::string& text);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_PLAN_H_
