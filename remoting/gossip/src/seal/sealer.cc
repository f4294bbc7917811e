#include "seal/sealer.h"

#include <xxhash.h>

#include <algorithm>
#include <chrono>
#include <cstring>

#include "quern/support/little_endian.h"

namespace quern::gossip {
namespace {

constexpr char kFormat = '\xA1';  // the first byte; another format gets another one
constexpr uint8_t kUnsealed = 0;  // instead of a suite
constexpr uint32_t kAnyMember = 0;

// Where the fields of the header begin.
constexpr size_t kSuiteAt = 1;
constexpr size_t kClusterAt = 2;
constexpr size_t kKeyAt = 6;
constexpr size_t kRecipientAt = 10;
constexpr size_t kSenderAt = 14;
constexpr size_t kSessionAt = 30;
constexpr size_t kNumberAt = 38;
constexpr size_t kSecondAt = 42;

uint32_t TagOf(const void* bytes, size_t size) {
  return std::max<uint32_t>(static_cast<uint32_t>(XXH3_64bits(bytes, size)), 1);
}

uint32_t TagOf(const remoting::ProcessId& id) {
  return id == remoting::ProcessId{} ? kAnyMember : TagOf(id.data(), id.size());
}

uint32_t SecondOf(WallTime time) {
  return static_cast<uint32_t>(
      std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count());
}

// Returns the seconds from `from` to `to`. The field wraps around in 2106.
int32_t SecondsBetween(uint32_t from, uint32_t to) { return static_cast<int32_t>(to - from); }

std::array<char, Aead::kTagBytes> ChecksumOf(std::string_view bytes) {
  const XXH128_hash_t hash = XXH3_128bits(bytes.data(), bytes.size());
  std::array<char, Aead::kTagBytes> checksum;
  support::StoreLittle<uint64_t>(hash.low64, checksum.data());
  support::StoreLittle<uint64_t>(hash.high64, checksum.data() + 8);
  return checksum;
}

// Each session has a key of its own, so that its numbers can be the nonces.
Secret SessionKey(const Secret& cluster_key, uint8_t suite, const remoting::ProcessId& sender,
                  uint64_t session) {
  std::array<char, 1 + sizeof sender + sizeof session> purpose;
  purpose[0] = static_cast<char>(suite);
  std::memcpy(&purpose[1], sender.data(), sizeof sender);
  support::StoreLittle(session, &purpose[1 + sizeof sender]);
  return DeriveKey(cluster_key, {purpose.data(), purpose.size()});
}

}  // namespace

struct Sealer::Header {
  static Header Read(const char* in) {
    Header header{.suite = static_cast<uint8_t>(in[kSuiteAt]),
                  .cluster = support::LoadLittle<uint32_t>(in + kClusterAt),
                  .key_id = support::LoadLittle<uint32_t>(in + kKeyAt),
                  .recipient = support::LoadLittle<uint32_t>(in + kRecipientAt),
                  .session = support::LoadLittle<uint64_t>(in + kSessionAt),
                  .number = support::LoadLittle<uint32_t>(in + kNumberAt),
                  .second = support::LoadLittle<uint32_t>(in + kSecondAt)};
    std::memcpy(header.sender.data(), in + kSenderAt, header.sender.size());
    return header;
  }

  void Write(char* out) const {
    out[0] = kFormat;
    out[kSuiteAt] = static_cast<char>(suite);
    support::StoreLittle(cluster, out + kClusterAt);
    support::StoreLittle(key_id, out + kKeyAt);
    support::StoreLittle(recipient, out + kRecipientAt);
    std::memcpy(out + kSenderAt, sender.data(), sender.size());
    support::StoreLittle(session, out + kSessionAt);
    support::StoreLittle(number, out + kNumberAt);
    support::StoreLittle(second, out + kSecondAt);
  }

  uint8_t suite = kUnsealed;
  uint32_t cluster = 0;
  uint32_t key_id = 0;
  uint32_t recipient = kAnyMember;
  remoting::ProcessId sender{};
  uint64_t session = 0;
  uint32_t number = 0;
  uint32_t second = 0;
};

Sealer::Sealer(Options options)
    : options_(std::move(options)),
      cluster_tag_(TagOf(options_.cluster.data(), options_.cluster.size())),
      own_tag_(TagOf(options_.self)),
      session_(UnpredictableBits()),
      previous_session_(session_) {}

void Sealer::SetKeys(std::span<const Secret> keys) {
  keys_.clear();
  for (const Secret& key : keys) {
    const Secret secret = DeriveKey(key, "quern gossip datagrams " + options_.cluster);
    const Secret name = DeriveKey(secret, "id");
    keys_.push_back(
        {support::LoadLittle<uint32_t>(reinterpret_cast<const char*>(name.bytes.data())), secret});
  }
  DeriveOwnKey();
}

void Sealer::BeginSession() {
  previous_session_ = std::exchange(session_, UnpredictableBits());
  sealed_ = 0;
  DeriveOwnKey();
}

void Sealer::DeriveOwnKey() {
  if (keys_.empty()) return;
  own_key_ = SessionKey(keys_.front().secret, static_cast<uint8_t>(options_.suite), options_.self,
                        session_);
}

std::string_view Sealer::Seal(const Contents& contents, WallTime now) {
  if (sealed_ == options_.session_datagrams_max) BeginSession();
  const Header header{.suite = keys_.empty() ? kUnsealed : static_cast<uint8_t>(options_.suite),
                      .cluster = cluster_tag_,
                      .key_id = keys_.empty() ? 0 : keys_.front().id,
                      .recipient = TagOf(contents.member),
                      .sender = options_.self,
                      .session = session_,
                      .number = sealed_++,
                      .second = SecondOf(now)};
  outgoing_.resize(kOverheadBytes + contents.bytes.size());
  header.Write(outgoing_.data());
  char* const body = outgoing_.data() + kHeaderBytes;
  const size_t body_bytes = 1 + contents.bytes.size();
  body[0] = static_cast<char>(contents.channel);
  contents.bytes.copy(body + 1, contents.bytes.size());  // std::ranges::copy moves single bytes
  if (keys_.empty()) {
    std::ranges::copy(ChecksumOf({outgoing_.data(), kHeaderBytes + body_bytes}), body + body_bytes);
  } else {
    aead_.Seal({options_.suite, own_key_, header.number, {outgoing_.data(), kHeaderBytes}},
               {body, body_bytes}, body);
  }
  return outgoing_;
}

Verdict Sealer::Open(std::string_view datagram, WallTime now, Contents* contents) {
  if (!datagram.starts_with(kFormat)) return Verdict::kForeign;
  if (datagram.size() < kOverheadBytes) return Verdict::kTruncated;
  const Header header = Header::Read(datagram.data());
  if (header.suite != kUnsealed && !IsSuite(header.suite)) return Verdict::kForeign;
  if (header.cluster != cluster_tag_) return Verdict::kOtherCluster;
  if (header.suite == kUnsealed && !keys_.empty()) return Verdict::kNotSealed;
  if (header.suite != kUnsealed && keys_.empty()) return Verdict::kNoKey;

  const Verdict verdict =
      keys_.empty() ? OpenPlain(header, datagram) : OpenSealed(header, datagram, now);
  if (verdict != Verdict::kAccepted) return verdict;
  *contents = {.member = header.sender,
               .channel = static_cast<uint8_t>(incoming_[0]),
               .bytes = std::string_view(incoming_).substr(1)};
  return verdict;
}

Verdict Sealer::OpenPlain(const Header& header, std::string_view datagram) {
  const std::string_view covered = datagram.substr(0, datagram.size() - Aead::kTagBytes);
  if (!std::ranges::equal(ChecksumOf(covered), datagram.substr(covered.size()))) {
    return Verdict::kDamaged;
  }
  incoming_.assign(covered.substr(kHeaderBytes));
  return CheckParties(header);
}

Verdict Sealer::OpenSealed(const Header& header, std::string_view datagram, WallTime now) {
  const auto cluster_key = std::ranges::find(keys_, header.key_id, &ClusterKey::id);
  if (cluster_key == keys_.end()) return Verdict::kUnknownKey;
  auto session = sessions_.find({header.sender, header.session});
  const bool has_key = session != sessions_.end() && session->second.key_id == header.key_id &&
                       session->second.suite == header.suite;
  const Secret key =
      has_key ? session->second.key
              : SessionKey(cluster_key->secret, header.suite, header.sender, header.session);
  const std::string_view sealed = datagram.substr(kHeaderBytes);
  incoming_.resize(sealed.size() - Aead::kTagBytes);
  if (!aead_.Open({static_cast<CipherSuite>(header.suite), key, header.number,
                   datagram.substr(0, kHeaderBytes)},
                  sealed, incoming_.data())) {
    return Verdict::kDamaged;
  }
  if (const Verdict verdict = CheckParties(header); verdict != Verdict::kAccepted) return verdict;
  if (!IsFresh(header.second, now)) return Verdict::kStale;

  if (session == sessions_.end()) {
    if (sessions_.size() >= options_.sessions_max) ForgetOldestSession();
    session = sessions_.try_emplace({header.sender, header.session}).first;
    session->second.newest_second = header.second;
  }
  Session& state = session->second;
  if (!state.window.Admit(header.number)) return Verdict::kReplayed;
  if (SecondsBetween(state.newest_second, header.second) > 0) state.newest_second = header.second;
  state.key_id = header.key_id;
  state.suite = header.suite;
  state.key = key;
  return Verdict::kAccepted;
}

Verdict Sealer::CheckParties(const Header& header) const {
  if (header.sender == remoting::ProcessId{}) return Verdict::kForeign;
  if (header.sender == options_.self) {
    const bool is_own = header.session == session_ || header.session == previous_session_;
    return is_own ? Verdict::kOwn : Verdict::kDuplicateId;
  }
  const bool is_for_self = header.recipient == kAnyMember || header.recipient == own_tag_;
  return is_for_self ? Verdict::kAccepted : Verdict::kOtherMember;
}

bool Sealer::IsFresh(uint32_t second, WallTime now) const {
  if (forgotten_second_ && SecondsBetween(*forgotten_second_, second) <= 0) return false;
  const std::chrono::seconds skew(SecondsBetween(SecondOf(now), second));
  return std::chrono::abs(skew) <= options_.clock_skew_max;
}

// The window of that session is lost, so datagrams that are not newer than its last are refused.
void Sealer::ForgetOldestSession() {
  const auto oldest =
      std::min_element(sessions_.begin(), sessions_.end(), [](const auto& a, const auto& b) {
        return SecondsBetween(a.second.newest_second, b.second.newest_second) > 0;
      });
  const uint32_t second = oldest->second.newest_second;
  if (!forgotten_second_ || SecondsBetween(*forgotten_second_, second) > 0) {
    forgotten_second_ = second;
  }
  sessions_.erase(oldest);
}

}  // namespace quern::gossip
