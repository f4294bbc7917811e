// The calls that wait on this node for one grain: until it is located, until it has room, or until
// the routes to its earlier activations are flushed (docs/internals/cluster.md). It decides the order, and
// sends nothing itself.
//
// A call waits only for the flush of routes whose epoch is above its own rank. So a flush never waits
// for one of a lower epoch, and the lines of several nodes cannot wait for each other.
//
// One thread uses it at a time.

#ifndef QUERN_CLUSTER_SRC_NODE_WAITING_LINE_H_
#define QUERN_CLUSTER_SRC_NODE_WAITING_LINE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "calls/grain_call.h"
#include "quern/cluster/location_cache.h"

namespace quern::cluster {

class WaitingLine {
 public:
  using Calls = std::list<GrainCallPtr>;  // mostly one call; an empty deque allocates 600 bytes

  // A flush that waits for the calls which were addressed to an activation, or for all.
  struct Marker {
    Epoch addressed;
    GrainCaller::Flushed done;
    bool passes_on = false;  // set by TakeMarkers(): it must follow the calls to location()
  };

  // `told` is the route on which earlier messages may still be under way.
  explicit WaitingLine(std::optional<Location> told);

  // ---- Calls

  // Returns RESOURCE_EXHAUSTED if a new call must be refused.
  Status CheckRoom(const GrainId& id, size_t size_max) const;
  void Add(GrainCallPtr call);
  size_t size() const { return size_; }
  // Returns the first call if it need not wait for a flush, or else null.
  GrainCallPtr Next() const;
  void PopNext();
  Calls TakeAll();
  const auto& calls_by_rank() const { return calls_; }
  // Returns the latest time at which a call is given up, and the highest epoch that proved wrong.
  std::pair<Time, Epoch> Search() const;

  // Returns the calls that are not encoded yet, and counts them as encoded from now on.
  std::vector<GrainCallPtr> TakeForEncoding();
  // True while another thread encodes calls of the line. None is sent or failed meanwhile.
  bool is_encoding() const { return is_encoding_; }
  void SetEncoding(bool on) { is_encoding_ = on; }

  // Notes that the flush of a sender that has ended is done. Later tells cannot overtake those that still
  // wait, so its epoch must not fence them.
  void NoteEnded(const GrainId& sender, const Epoch& epoch) { ended_.emplace(sender, epoch); }
  bool HasEnded(const SenderStamp& sender) const {
    return !ended_.empty() && ended_.contains({sender.grain, sender.epoch});
  }

  // Returns the term in which the grain's home leaves this datacenter, or 0.
  uint64_t moving_term() const { return moving_term_; }
  void SetMovingTerm(uint64_t term) { moving_term_ = term; }
  // Treats the calls of global grains as forwarded ones whose senders are flushed. The calls of this node count as
  // addressed to `own`. Returns the activations that they are addressed to.
  std::set<Epoch> ForwardAllAs(const Epoch& own);

  // ---- Routes

  // Returns null while the grain is being located.
  const Location* location() const { return location_ ? &*location_ : nullptr; }
  void SetLocation(Location location);
  // Forgets the location, because the grain must be located again.
  void Dislocate();
  // Notes that a message which later ones could overtake was sent to location().
  void NoteTold() { told_ = true; }
  bool told() const { return told_; }

  // Notes that such a message was sent there, while the line has no location.
  void AddRoute(const Location& location);

  // Returns the routes whose flush must begin now.
  std::vector<Location> BeginFlushes();
  // `reached` is where the messages of that route have arrived. It replaces an older location().
  void OnFlushed(const Epoch& route, const Location& reached);
  // Makes BeginFlushes() return that route again.
  void OnNotFlushed(const Epoch& route);
  // Returns the route with the lowest epoch that is not flushed, or null. Routes that this node has used come first,
  // because the directory names the others again.
  const Location* OldestRoute() const;

  // True while the first call is a tell that was accepted, and waits until its grain has room.
  void SetLacksRoom(bool lacks) { lacks_room_ = lacks; }

  // Returns its number in ParkedLines, or 0. No search runs for a parked line.
  uint64_t parked_as() const { return parked_as_; }
  void SetParkedAs(uint64_t number) { parked_as_ = number; }

  // ---- Inspections
  //
  // If the first calls must not activate the grain, it is inspected instead of located. The activation
  // that is `found` may not have begun yet, so it serves only these calls.

  // Returns the function that inspects the grain, and sets `until`; or null if it must be located.
  const GrainCaller::Inspect* BeginInspection(Time* until);
  // Returns true if `found` is the location that was cached, which therefore serves all calls.
  bool IsConfirmedBy(const StatusOr<Location>& found) const;
  // Acts as BeginFlushes() for the routes to activations that have ended.
  std::vector<Location> BeginFlushesBefore(const StatusOr<Location>& found);
  // Returns the first calls that `found` decides. Pauses the line if the next one waits for a flush.
  Calls TakeInspected(const StatusOr<Location>& found);
  // Returns true while no search runs. Dislocate() ends the pause.
  bool is_paused() const { return is_paused_; }

  // ---- Markers

  void AddMarker(Marker marker) { markers_.push_back(std::move(marker)); }
  bool has_markers() const { return !markers_.empty(); }
  // Returns the markers that need not wait any longer. `hosted` is the activation on this node whose
  // end has not been reported, or zero. Calls that wait for this report do not hold up a marker,
  // because the report makes all other nodes flush this one.
  std::vector<Marker> TakeMarkers(const Epoch& hosted);
  std::vector<Marker> TakeAllMarkers() { return std::exchange(markers_, {}); }

 private:
  struct Route {
    Location location;
    bool is_flushing = false;
    bool is_named = false;  // known only from the directory
  };

  void AddForwarders(const Location& found);
  void LowerOwnRanks(const Epoch& route);
  void RaiseRanks();
  void NoteFlushed();
  Epoch NewestRoute() const { return routes_.empty() ? Epoch() : routes_.rbegin()->first; }

  std::map<GrainCall::Rank, Calls, std::greater<>> calls_;  // no list is empty
  size_t size_ = 0;
  std::set<std::pair<GrainId, Epoch>> ended_;
  std::optional<Location> location_;
  std::optional<Location> reached_;  // by a flush that ended while there was no location
  std::map<Epoch, Route> routes_;    // that are not flushed
  Epoch known_;                      // the highest GrainCall::known
  std::set<Epoch> flushed_;
  std::vector<Marker> markers_;
  uint64_t parked_as_ = 0;
  uint64_t moving_term_ = 0;
  bool told_ = false;
  bool lacks_room_ = false;
  bool is_encoding_ = false;
  bool is_paused_ = false;
};

void FailAll(const WaitingLine::Calls& calls, const Status& status);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_WAITING_LINE_H_
