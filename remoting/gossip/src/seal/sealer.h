// A Sealer encrypts and authenticates the datagrams of one member, and opens those of the others.
// proto/README.md has the format and the reasons for it.
//
// Without keys it writes the same header, and a checksum instead of the tag. That keeps clusters
// apart and finds damage, but stops neither forgery nor replay.
//
// The session is not derived from the member's id, because a program may give two processes one id.
//
// It has no I/O and no clock. It has one owner.

#ifndef QUERN_GOSSIP_SRC_SEAL_SEALER_H_
#define QUERN_GOSSIP_SRC_SEAL_SEALER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "quern/remoting/network.h"
#include "quern/runtime/clock.h"
#include "seal/crypto.h"
#include "seal/replay_window.h"
#include "seal/seal_limits.h"

namespace quern::gossip {

// The result of opening a datagram. All but the first are reasons to drop it.
enum class Verdict : uint8_t {
  kAccepted,
  kForeign,  // another protocol, or another version of this one
  kTruncated,
  kOtherCluster,
  kNotSealed,  // this member has a key, and the sender has none
  kNoKey,      // the reverse
  kUnknownKey,
  kDamaged,      // the tag or the checksum is wrong
  kOtherMember,  // it was sealed for another member, such as an earlier one at this address
  kOwn,          // this process has sent it
  kDuplicateId,  // another process with this member's id has sent it
  kStale,        // its time is too far from this member's
  kReplayed,
};

class Sealer {
 public:
  static constexpr size_t kHeaderBytes = 46;
  static constexpr size_t kOverheadBytes = kHeaderBytes + 1 + Aead::kTagBytes;  // with the channel

  struct Options {
    std::string cluster;
    remoting::ProcessId self{};
    CipherSuite suite = CipherSuite::kAes256Gcm;
    Duration clock_skew_max = Duration::max();
    uint32_t session_datagrams_max = limits::kSessionDatagramsMax;
    size_t sessions_max = limits::kSealSessionsMax;
  };

  // The contents of a datagram. `bytes` are valid until the next call of Open().
  struct Contents {
    remoting::ProcessId member{};  // the recipient for Seal(), zeros for any; the sender for Open()
    uint8_t channel = 0;
    std::string_view bytes{};
  };

  explicit Sealer(Options options);

  // Replaces the keys. The first one seals, and all of them open. Aead::Has() the suite.
  void SetKeys(std::span<const Secret> keys);

  // Returns the datagram, which is valid until the next call of Seal().
  std::string_view Seal(const Contents& contents, WallTime now);

  // Sets `contents` if the datagram is accepted. One that is not authentic changes no state.
  Verdict Open(std::string_view datagram, WallTime now, Contents* contents);

 private:
  struct Header;

  struct ClusterKey {
    uint32_t id = 0;
    Secret secret;
  };

  // The datagrams that one process has numbered in one sequence.
  struct Session {
    uint32_t key_id = 0;
    uint8_t suite = 0;
    uint32_t newest_second = 0;
    Secret key{};
    ReplayWindow window{};
  };
  using SessionId = std::pair<remoting::ProcessId, uint64_t>;

  void BeginSession();
  void DeriveOwnKey();
  Verdict OpenPlain(const Header& header, std::string_view datagram);
  Verdict OpenSealed(const Header& header, std::string_view datagram, WallTime now);
  Verdict CheckParties(const Header& header) const;
  bool IsFresh(uint32_t second, WallTime now) const;
  void ForgetOldestSession();

  const Options options_;
  const uint32_t cluster_tag_;
  const uint32_t own_tag_;
  Aead aead_;
  std::vector<ClusterKey> keys_;

  uint64_t session_ = 0;
  uint64_t previous_session_ = 0;
  uint32_t sealed_ = 0;  // in this session
  Secret own_key_;
  std::string outgoing_;

  absl::flat_hash_map<SessionId, Session> sessions_;
  std::optional<uint32_t> forgotten_second_;  // no datagram of a forgotten session was newer
  std::string incoming_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_SEAL_SEALER_H_
