#include "seal/sealer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "carrier_fuzz.h"
#include "quern/runtime/random.h"

namespace quern::gossip {
namespace {

using namespace std::chrono_literals;

constexpr remoting::ProcessId kAnn = {1};
constexpr remoting::ProcessId kBob = {2};
constexpr remoting::ProcessId kCat = {3};
constexpr WallTime kNoon{1'800'000'000s};

std::vector<Secret> Keys(std::initializer_list<uint8_t> numbers) {
  std::vector<Secret> keys;
  for (const uint8_t number : numbers) keys.emplace_back().bytes.fill(number);
  return keys;
}

struct Party : Sealer {
  explicit Party(Options options, std::initializer_list<uint8_t> keys = {1})
      : Sealer(std::move(options)) {
    SetKeys(Keys(keys));
  }
  explicit Party(const remoting::ProcessId& id, std::initializer_list<uint8_t> keys = {1})
      : Party({.cluster = "shop", .self = id, .clock_skew_max = 10min}, keys) {}

  std::string To(const remoting::ProcessId& id, WallTime now = kNoon) {
    return std::string(Seal({id, 7, "a secret text"}, now));
  }
  Verdict Take(std::string_view datagram, WallTime now = kNoon) {
    return Open(datagram, now, &contents);
  }

  Contents contents;
};

class SealerSuiteTest : public ::testing::TestWithParam<CipherSuite> {
 protected:
  Party ann{{.cluster = "shop", .self = kAnn, .suite = GetParam()}};
  Party bob{kBob};
};

TEST_P(SealerSuiteTest, HidesThePacketAndNamesItsSender) {
  const std::string datagram = ann.To(kBob);

  ASSERT_EQ(bob.Take(datagram), Verdict::kAccepted);
  EXPECT_THAT(datagram, ::testing::Not(::testing::HasSubstr("secret")));
  EXPECT_EQ(datagram.size(), Sealer::kOverheadBytes + 13);
  EXPECT_EQ(bob.contents.member, kAnn);
  EXPECT_EQ(bob.contents.channel, 7);
  EXPECT_EQ(bob.contents.bytes, "a secret text");
}

TEST_P(SealerSuiteTest, DropsEveryFlippedBitAndEveryTruncation) {
  const std::string datagram = ann.To(kBob);

  for (size_t bit = 0; bit < 8 * datagram.size(); ++bit) {
    std::string flipped = datagram;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << (bit % 8)));
    ASSERT_NE(bob.Take(flipped), Verdict::kAccepted) << bit;
    ASSERT_NE(bob.Take(datagram.substr(0, bit / 8)), Verdict::kAccepted) << bit;
  }

  EXPECT_EQ(bob.Take(datagram), Verdict::kAccepted);
}

INSTANTIATE_TEST_SUITE_P(All, SealerSuiteTest,
                         ::testing::Values(CipherSuite::kAes256Gcm, CipherSuite::kAes192Gcm,
                                           CipherSuite::kAes128Gcm, CipherSuite::kChaCha20Poly1305),
                         [](const auto& suite) { return std::to_string(suite.index + 1); });

TEST(SealerTest, AcceptsEachDatagramOnceInAnyOrderWithinTheWindow) {
  Party ann(kAnn);
  Party bob(kBob);
  std::vector<std::string> sent(limits::kReplayWindow + 1);
  for (std::string& datagram : sent) datagram = ann.To(kBob);

  EXPECT_EQ(bob.Take(sent.back()), Verdict::kAccepted);
  EXPECT_EQ(bob.Take(sent[1]), Verdict::kAccepted);
  EXPECT_EQ(bob.Take(sent[1], kNoon + 10s), Verdict::kReplayed);
  EXPECT_EQ(bob.Take(sent.back()), Verdict::kReplayed);
  EXPECT_EQ(bob.Take(sent[0]), Verdict::kReplayed);  // too old to tell
}

TEST(SealerTest, ADatagramCannotBeReplayedToAnotherMemberOrMuchLater) {
  const std::string datagram = Party(kAnn).To(kBob);

  EXPECT_EQ(Party(kCat).Take(datagram), Verdict::kOtherMember);
  EXPECT_EQ(Party(kBob).Take(datagram, kNoon + 11min), Verdict::kStale);
  EXPECT_EQ(Party(kBob).Take(datagram, kNoon - 11min), Verdict::kStale);
  EXPECT_EQ(Party(kBob).Take(datagram, kNoon + 9min), Verdict::kAccepted);
}

TEST(SealerTest, AForgottenSenderCannotBeReplayed) {
  Party ann(kAnn);
  Party bob({.cluster = "shop", .self = kBob, .sessions_max = 2});
  const std::string first = ann.To(kBob);
  ASSERT_EQ(bob.Take(first), Verdict::kAccepted);

  ASSERT_EQ(bob.Take(Party(kCat).To(kBob, kNoon + 1s)), Verdict::kAccepted);
  ASSERT_EQ(bob.Take(Party(remoting::ProcessId{4}).To(kBob, kNoon + 2s)), Verdict::kAccepted);

  EXPECT_EQ(bob.Take(first), Verdict::kStale);
  EXPECT_EQ(bob.Take(ann.To(kBob, kNoon + 3s)), Verdict::kAccepted);
  EXPECT_EQ(bob.Take(first), Verdict::kStale);
}

TEST(SealerTest, NoKeyStreamRepeatsAfterARestartOrANewSession) {
  Party ann({.cluster = "shop", .self = kAnn, .session_datagrams_max = 1});
  Party bob(kBob);
  std::set<std::string> ciphertexts;

  for (const std::string& datagram : {ann.To(kBob), ann.To(kBob), Party(kAnn).To(kBob)}) {
    EXPECT_EQ(bob.Take(datagram), Verdict::kAccepted);
    ciphertexts.insert(datagram.substr(Sealer::kHeaderBytes, 14));
  }

  EXPECT_EQ(ciphertexts.size(), 3);
}

TEST(SealerTest, TheNameOfTheClusterIsPartOfTheKey) {
  Party bob(kBob);
  std::string datagram = Party({.cluster = "bank", .self = kAnn}).To(kBob);
  ASSERT_EQ(bob.Take(datagram), Verdict::kOtherCluster);

  datagram.replace(0, 10, Party(kAnn).To(kBob), 0, 10);  // the tags of the cluster and of the key

  EXPECT_EQ(bob.Take(datagram), Verdict::kDamaged);
}

TEST(SealerTest, SaysWhichKeyIsMissing) {
  EXPECT_EQ(Party(kBob, {2}).Take(Party(kAnn, {1}).To(kBob)), Verdict::kUnknownKey);
  EXPECT_EQ(Party(kBob, {}).Take(Party(kAnn, {1}).To(kBob)), Verdict::kNoKey);
  EXPECT_EQ(Party(kBob, {1}).Take(Party(kAnn, {}).To(kBob)), Verdict::kNotSealed);
  EXPECT_EQ(Party(kBob, {2, 1}).Take(Party(kAnn, {1}).To(kBob)), Verdict::kAccepted);
}

TEST(SealerTest, AChangeOfKeysKeepsTheWindow) {
  Party ann(kAnn);
  Party bob(kBob, {1, 2});
  const std::string old = ann.To(kBob);
  ASSERT_EQ(bob.Take(old), Verdict::kAccepted);

  ann.SetKeys(Keys({2, 1}));
  bob.SetKeys(Keys({2, 1}));

  EXPECT_EQ(bob.Take(ann.To(kBob)), Verdict::kAccepted);
  EXPECT_EQ(bob.Take(old), Verdict::kReplayed);
}

TEST(SealerTest, TellsItsOwnDatagramsFromThoseOfATwin) {
  Party ann(kAnn);

  EXPECT_EQ(ann.Take(ann.To({})), Verdict::kOwn);
  EXPECT_EQ(ann.Take(Party(kAnn).To({})), Verdict::kDuplicateId);
}

TEST(CarrierFuzzTest, RandomInputBreaksNoPromise) {
  const auto random = SeededRandom(1);
  size_t accepted = 0;

  for (int run = 0; run < 3000; ++run) {
    std::string input(random->Below(300), '\0');
    for (char& byte : input) byte = static_cast<char>(random->Below(4) == 0 ? random->Next() : 0);
    if (!input.empty()) input[0] = static_cast<char>(run % 7);
    accepted += FuzzCarrier(input);
  }

  EXPECT_GT(accepted, 1000);
  EXPECT_EQ(FuzzCarrier(std::string("\5\11G\1\1\1\0\0\0\0a\11G\1\1\0\0\0\0\0b", 21)), 1);
  EXPECT_EQ(FuzzCarrier("\6srv+https://shop/gossip"), 1);
}

}  // namespace
}  // namespace quern::gossip
