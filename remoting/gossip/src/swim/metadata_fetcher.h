// Fetches metadata that did not fit into a rumor, from the member that has announced it. A failed
// fetch is not repeated; anti-entropy finds the difference again.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_METADATA_FETCHER_H_
#define QUERN_GOSSIP_SRC_SWIM_METADATA_FETCHER_H_

#include <map>
#include <set>
#include <string>

#include "quern/support/alarm.h"
#include "swim/view.h"

namespace quern::gossip {

class MetadataFetcher {
 public:
  MetadataFetcher(SwimContext& context, View& view)
      : context_(context), view_(view), alarm_(context.executor, [this] { FetchMore(); }) {}

  void Want(const MemberEntry& entry, uint64_t version, const Peer& holder, View::Source source);

  // Returns the reply to a Fetch call.
  //   NOT_FOUND  The member is unknown.
  StatusOr<std::string> Answer(const v1::SwimPacket::Fetch& request) const;

 private:
  struct Wish {
    uint64_t version = 0;
    Peer holder;
    View::Source source = View::Source::kSync;
  };

  void FetchMore();
  void Fetch(const MemberEntry& entry, const Wish& wish);

  SwimContext& context_;
  View& view_;
  std::map<MemberId, Wish> wishes_;  // at most one per member
  std::set<MemberId> fetching_;
  support::Alarm alarm_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_METADATA_FETCHER_H_
