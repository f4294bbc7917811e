#include "carrier_fuzz.h"

#include <algorithm>
#include <string>

#include "carrier/link_frame.h"
#include "carrier/member_address.h"
#include "quern/runtime/check.h"
#include "seal/sealer.h"

namespace quern::gossip {
namespace {

constexpr size_t kMessageBytesMax = 1024;

// Removes a length byte and so many bytes from the script, and returns these.
std::string_view NextPart(std::string_view* script) {
  const std::string_view part = script->substr(1, static_cast<uint8_t>(script->front()));
  script->remove_prefix(1 + part.size());
  return part;
}

// No fuzzer finds a valid tag. So each part of the script is sealed, and the next one is the change
// that the network makes: a new length, and a mask for the bytes.
size_t FuzzDatagrams(std::string_view script, uint8_t suite) {
  const CipherSuite cipher = suite == 0 ? CipherSuite::kAes256Gcm : static_cast<CipherSuite>(suite);
  Sealer sender({.cluster = "fuzz", .self = {1}, .suite = cipher, .session_datagrams_max = 3});
  Sealer receiver({.cluster = "fuzz", .self = {2}, .sessions_max = 2});
  if (suite != 0) {
    const Secret key;
    sender.SetKeys({&key, 1});
    receiver.SetKeys({&key, 1});
  }
  size_t accepted = 0;
  Sealer::Contents contents;
  for (WallTime now{}; !script.empty(); now += std::chrono::seconds(1)) {
    const std::string_view packet = NextPart(&script);
    receiver.Open(packet, now, &contents);
    const std::string sealed(sender.Seal({{2}, 1, packet}, now));
    const std::string_view change = script.empty() ? script : NextPart(&script);
    std::string changed = sealed;
    if (!change.empty() && change[0] != 0) changed.resize(static_cast<uint8_t>(change[0]));
    for (size_t i = 1; i < std::min(change.size(), changed.size() + 1); ++i) {
      changed[i - 1] = static_cast<char>(changed[i - 1] ^ change[i]);
    }
    if (changed != sealed)
      QUERN_CHECK(receiver.Open(changed, now, &contents) != Verdict::kAccepted);
    QUERN_CHECK(receiver.Open(sealed, now, &contents) == Verdict::kAccepted);
    QUERN_CHECK(contents.bytes == packet);
    if (suite != 0) QUERN_CHECK(receiver.Open(sealed, now, &contents) == Verdict::kReplayed);
    ++accepted;
  }
  return accepted;
}

size_t FuzzFrames(std::string_view script) {
  LinkFrameReader reader(kMessageBytesMax);
  size_t accepted = 0;
  while (!script.empty()) {
    LinkMessage message;
    std::string storage;
    if (reader.Read(NextPart(&script), &message, &storage) != LinkFrameReader::Result::kMessage)
      continue;
    QUERN_CHECK(std::string(message.bytes).size() <= kMessageBytesMax);
    ++accepted;
  }
  return accepted;
}

size_t FuzzAddress(std::string_view text) {
  const StatusOr<MemberAddress> address = MemberAddress::Parse(text, 1);
  if (!address.ok()) return 0;
  const StatusOr<MemberAddress> again = MemberAddress::Parse(address->ToString(), 1);
  QUERN_CHECK(!again.ok() || again->ToString() == address->ToString());
  return 1;
}

}  // namespace

size_t FuzzCarrier(std::string_view input) {
  if (input.empty()) return 0;
  const auto choice = static_cast<uint8_t>(static_cast<uint8_t>(input.front()) % 7);
  input.remove_prefix(1);
  if (choice == 5) return FuzzFrames(input);
  return choice == 6 ? FuzzAddress(input) : FuzzDatagrams(input, choice);
}

}  // namespace quern::gossip
