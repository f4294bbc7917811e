// One member's view of the cluster, and the rules by which records and verdicts change it. It sends
// nothing itself; its Listener does.
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_SWIM_VIEW_H_
#define QUERN_GOSSIP_SRC_SWIM_VIEW_H_

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "swim/member_events.h"
#include "swim/member_table.h"
#include "swim/records.h"
#include "swim/suspicions.h"
#include "swim/swim_context.h"

namespace quern::gossip {

class View {
 public:
  // A rumor is recent, and is passed on. A record from an exchange of state may be old, and is not.
  enum class Source : uint8_t { kRumor, kSync };

  // Its methods must not change the view.
  class Listener {
   public:
    // The entry has changed and should be spread, with its metadata after the version `since`.
    virtual void OnNews(const MemberEntry& entry, uint64_t since) = 0;
    // An old record says that a member has failed which is alive here. It should be asked.
    virtual void OnDoubt(const MemberEntry& entry, const v1::MemberRecord& record) = 0;
    // `holder` has this newer version of the member's metadata.
    virtual void OnStaleMetadata(const MemberEntry& entry, uint64_t version, const Peer& holder,
                                 Source source) = 0;
    virtual void OnUnconfirmed(const MemberEntry& suspect) = 0;  // see Suspicions::Actions
    virtual void OnTombstone(MemberEntry& entry) = 0;
    virtual void OnExpelled() = 0;

   protected:
    ~Listener() = default;
  };

  View(SwimContext& context, MembershipOptions options, MemberEvents& events, Listener& listener);

  MemberTable& table() { return table_; }
  const MemberTable& table() const { return table_; }
  const MemberEntry& self() const { return table_.self(); }
  bool active() const { return self().member.live(); }  // false once it has left or was expelled

  void Apply(const v1::MemberRecord& record, const Peer& from, Source source);

  // This member's own verdicts. They are spread.
  void Suspect(MemberEntry& entry);
  void Declare(MemberEntry& entry, MemberState state);  // kFailed or kLeft
  void Leave();

  // These are local.
  void Disconnect(MemberEntry& entry);
  void Ban(MemberEntry& entry, MemberState end);
  void Reconnect(MemberEntry& entry);
  void Unlist(MemberEntry& entry);  // a tombstone
  void Remove(MemberEntry& entry);  // a tombstone
  void SetOwnMetadata(Metadata metadata);
  void Retime() { suspicions_.Retime(); }

  // Returns why a member with these versions is not accepted, or nothing.
  std::string VersionConflict(const v1::MemberRecord& record) const;
  bool HasRoom() const;
  Time ExpiryOf(const MemberEntry& tombstone) const;

  // Adds the entry's record to a packet, with the changes of its metadata if they fit. Returns false
  // if they do not. The record of a member that has left always has the latest changes that fit
  // into a rumor.
  bool Write(const MemberEntry& entry, v1::SwimPacket& packet, uint64_t since = 0,
             size_t metadata_bytes_max = limits::kRumorMetadataBytesMax) const;

  // Adds the record of this member to a packet if it is not alive here, so that it can refute.
  void WriteAccusation(const MemberId& id, v1::SwimPacket& packet) const;

 private:
  void ApplyOwn(const v1::MemberRecord& record, const Peer& from);
  void ApplyNewer(MemberEntry* known, const v1::MemberRecord& record, const Peer& from,
                  Source source);
  MemberEntry* MakeEntry(const v1::MemberRecord& record, const Peer& from);
  void BeginRun(MemberEntry& entry, const v1::MemberRecord& record);
  bool MergeMetadata(MemberEntry& entry, const v1::MemberRecord& record, const Peer& from,
                     Source source);
  void SetState(MemberEntry& entry, MemberState state, Duration age = {});
  void Announce(MemberEntry& entry, MemberState state);

  SwimContext& context_;
  MemberEvents& events_;
  Listener& listener_;
  const std::function<bool(std::string_view)> accept_version_;
  MemberTable table_;
  Suspicions suspicions_;
  uint64_t overruled_run_ = 0;  // another run of the own id, which this member has refuted
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SWIM_VIEW_H_
