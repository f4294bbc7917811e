// The homes of grains. The first call of a grain without a rule creates a record in the global control
// plane, and so does the first activation of one with a rule. It changes only with the program, so it can
// be cached until the control plane loses writes. Executor only.

#ifndef QUERN_DATACENTER_SRC_HOME_CLAIMS_H_
#define QUERN_DATACENTER_SRC_HOME_CLAIMS_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>

#include "home/claim_record.h"
#include "home/home_context.h"
#include "quern/runtime/grain_id.h"

namespace quern::datacenter {

class Claims {
 public:
  using Done = std::function<void(const StatusOr<std::string>& home)>;

  explicit Claims(HomeContext& context);

  // Calls `done` with the home of a grain, perhaps within this call. A grain that has none gets
  // `proposal`, unless that is empty.
  //   NOT_FOUND            It has none. This may be out of date, like every read.
  //   FAILED_PRECONDITION  It has a fixed home, so another node has another home rule.
  //   UNAVAILABLE          The global control plane has not answered in time (storage_unavailable).
  //   RESOURCE_EXHAUSTED   kLocatesWaitingMax searches wait for their turn.
  //   DATA_LOSS            The record cannot be parsed.
  void Find(const GrainId& id, std::string proposal, Time deadline, Done done);

  // Gives a grain the claim that the rule names, unless it has one. Fails as Find(), and with:
  //   FAILED_PRECONDITION  Its claim says that its state is elsewhere.
  void Confirm(const GrainId& id, ClaimRecord named, Time deadline, Done done);

 private:
  struct Search;
  using SearchPtr = std::shared_ptr<Search>;
  using Cache = std::unordered_map<GrainId, ClaimRecord, GrainIdHash>;

  bool Fits(const ClaimRecord& claim, const ClaimRecord& proposal) const;
  void Remember(const GrainId& id, const ClaimRecord& claim);
  // Returns why no claim may be created now, or "".
  std::string_view Obstacle() const;
  void StartWaiting();
  void Read(const SearchPtr& search);
  void OnRead(const SearchPtr& search, const StatusOr<cluster::Record>& read);
  void Create(const SearchPtr& search);
  void Found(const SearchPtr& search, const ClaimRecord& claim);
  void ReadAgain(const SearchPtr& search, std::string_view why);
  Duration TimeoutOf(const Search& search) const;
  void Finish(const Search& search, const StatusOr<ClaimRecord>& claim);

  HomeContext& context_;
  // When `recent_` is full it replaces `older_`, so the homes that are in use stay.
  Cache recent_;
  Cache older_;
  std::deque<SearchPtr> waiting_;
  size_t in_flight_ = 0;
  // The kinds whose last search with a proposal has made a claim. The next one tries that without a read, which
  // saves a round trip, and costs two if the grain has a claim.
  std::set<std::string> growing_kinds_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_HOME_CLAIMS_H_
