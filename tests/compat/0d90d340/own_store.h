// A StateStore with a HistoryStore, as a user of commit 0d90d340 writes one. It also describes each
// write in a log. For one thread.

#ifndef QUERN_TESTS_COMPAT_0D90D340_OWN_STORE_H_
#define QUERN_TESTS_COMPAT_0D90D340_OWN_STORE_H_

#include <quern/runtime/history_store.h>
#include <quern/runtime/state_store.h>

#include <functional>
#include <map>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>

namespace pinned {

class OwnStore : public quern::StateStore, public quern::HistoryStore {
 public:
  template <typename T>
  using Done = std::function<void(quern::StatusOr<T>)>;

  void Claim(const quern::GrainId& id, const quern::Epoch& epoch, quern::Duration /*timeout*/,
             Done<quern::ClaimedState> done) override {
    quern::ClaimedState& state = states_[id.ToString()];
    if (epoch < state.claim.epoch) return done(absl::AbortedError("stale"));
    state.claim = {id, epoch, state.claim.revision + 1};
    done(state);
  }

  void Save(const quern::StateClaim& claim, quern::StateSnapshot snapshot,
            quern::Duration /*timeout*/, Done<quern::StateClaim> done) override {
    quern::ClaimedState& state = states_[claim.id.ToString()];
    if (claim.revision != state.claim.revision) return done(absl::AbortedError("stale"));
    Describe(snapshot, log(claim.id.kind));
    std::vector<quern::StoredEvent>& events = events_[claim.id.ToString()];
    events.insert(events.end(), snapshot.events.begin(), snapshot.events.end());
    std::erase_if(events,
                  [&](const auto& event) { return event.number <= snapshot.delete_events_to; });
    state.exists = true;
    state.snapshot = {snapshot.data, snapshot.schema_version, snapshot.marks};
    ++state.claim.revision;
    done(state.claim);
  }

  void Clear(const quern::StateClaim& claim, quern::Duration /*timeout*/,
             Done<quern::StateClaim> done) override {
    quern::ClaimedState& state = states_[claim.id.ToString()];
    if (claim.revision != state.claim.revision) return done(absl::AbortedError("stale"));
    log(claim.id.kind) << "  tombstone\n";
    state.exists = false;
    state.snapshot = {};
    ++state.claim.revision;
    done(state.claim);
  }

  uint64_t refused_writes() const override { return 0; }
  quern::HistoryStore* history() override { return this; }

  quern::Status Admits(const quern::GrainPlacement& /*placement*/) const override { return {}; }

  // Returns one event at a time, which the contract allows.
  void ReadEvents(const quern::StateClaim& claim, quern::EventRange range,
                  quern::Duration /*timeout*/,
                  Done<std::vector<quern::StoredEvent>> done) override {
    for (const quern::StoredEvent& event : events_[claim.id.ToString()]) {
      if (event.number >= range.from && event.number <= range.to) return done(std::vector{event});
    }
    done(std::vector<quern::StoredEvent>());
  }

  std::vector<quern::internal::HistoryTables*> Tables() override { return {}; }

  std::ostringstream& log(const std::string& kind) { return logs_[kind]; }

 private:
  static void Describe(const quern::StateSnapshot& snapshot, std::ostream& out) {
    out << "  version " << snapshot.schema_version << " '" << absl::BytesToHexString(snapshot.data)
        << "'\n";
    for (const auto& [name, number] : snapshot.marks) {
      out << "    mark " << absl::CEscape(name) << " = " << number << "\n";
    }
    if (!snapshot.json.empty()) out << "    json " << snapshot.json << "\n";
    for (const quern::StoredEvent& event : snapshot.events) {
      out << "    event " << event.number << " at " << event.time.time_since_epoch().count() << " "
          << event.type << " '" << absl::BytesToHexString(event.data) << "' '" << event.json
          << "'\n";
    }
    if (snapshot.delete_events_to != 0)
      out << "    delete to " << snapshot.delete_events_to << "\n";
  }

  std::map<std::string, quern::ClaimedState> states_;
  std::map<std::string, std::vector<quern::StoredEvent>> events_;
  std::map<std::string, std::ostringstream> logs_;
};

}  // namespace pinned

#endif  // QUERN_TESTS_COMPAT_0D90D340_OWN_STORE_H_
