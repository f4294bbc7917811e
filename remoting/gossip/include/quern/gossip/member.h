// A member of a gossip cluster, as another member sees it at one moment.
//
// Plain values.

#ifndef QUERN_GOSSIP_MEMBER_H_
#define QUERN_GOSSIP_MEMBER_H_

#include <array>
#include <compare>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/gossip/metadata.h"
#include "quern/runtime/random.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

// The identity of a member: 128 bits, normally chosen at random whenever it starts.
struct MemberId {
  std::array<uint8_t, 16> bytes{};

  static MemberId Generate(Random& random);

  // Reads 32 hexadecimal digits in any letter case, with or without the hyphens of a UUID.
  //   INVALID_ARGUMENT  The text is something else, or all digits are 0.
  static StatusOr<MemberId> Parse(std::string_view text);

  // Returns the id with these 16 bytes; nothing for another size or all zeros.
  static std::optional<MemberId> FromBytes(std::string_view raw);

  std::string_view view() const {
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }
  bool empty() const { return *this == MemberId(); }
  std::string ToString() const;  // in the form of a UUID

  friend auto operator<=>(const MemberId&, const MemberId&) = default;
  template <typename H>
  friend H AbslHashValue(H hash, const MemberId& id) {
    return H::combine_contiguous(std::move(hash), id.bytes.data(), id.bytes.size());
  }
};

// Within one incarnation, a later state in this list overrides an earlier one.
enum class MemberState : uint8_t {
  kAlive,
  kSuspect,  // has missed a probe, and is still a member
  kFailed,   // has not refuted the suspicion in time; it may return
  kLeft,     // has left on purpose
};

// Returns "alive", "suspect", "failed" or "left".
std::string_view MemberStateName(MemberState state);

struct Member {
  MemberId id{};
  std::string name{};     // for people; a join with the name of a live member is refused
  std::string address{};  // the one that it advertises
  MemberState state = MemberState::kAlive;
  uint32_t protocol_version = 0;  // the highest one that it speaks
  uint64_t incarnation = 0;       // raised by the member alone, to refute a suspicion
  std::string application_version{};
  std::vector<std::string> tags{};  // sorted; fixed at its start
  Metadata metadata{};

  bool live() const { return state <= MemberState::kSuspect; }
  bool HasTag(std::string_view tag) const;
  std::string ToString() const;  // "web-1 (10.0.0.7:7946)"

  friend bool operator==(const Member&, const Member&) = default;
};

// A change of another member, or of the own metadata. A member's events come in this order:
// kJoined; any number of kUpdated, kSuspect and kAlive; kFailed or kLeft; and then kRemoved, or
// kJoined if it returns. kFailed always follows kSuspect, and may be followed by kLeft.
enum class MemberChange : uint8_t {
  kJoined,
  kUpdated,  // its metadata has changed
  kSuspect,
  kAlive,  // it has refuted the suspicion
  kFailed,
  kLeft,
  kRemoved,  // it is no longer listed
};

// Returns "joined", "updated" and so on.
std::string_view MemberChangeName(MemberChange change);

std::ostream& operator<<(std::ostream& out, const MemberId& id);
std::ostream& operator<<(std::ostream& out, MemberState state);
std::ostream& operator<<(std::ostream& out, MemberChange change);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_MEMBER_H_
