// The time to seal and to open one datagram of 1 KiB, in each suite.

#include <string>

#include <benchmark/benchmark.h>

#include "seal/sealer.h"

namespace quern::gossip {
namespace {

void SealAndOpen(benchmark::State& state, CipherSuite suite) {
  Sealer sender({.cluster = "bench", .self = {1}, .suite = suite});
  Sealer receiver({.cluster = "bench", .self = {2}});
  const Secret key;
  sender.SetKeys({&key, 1});
  receiver.SetKeys({&key, 1});
  const std::string packet(1024, 'x');
  Sealer::Contents contents;
  for ([[maybe_unused]] auto iteration : state) {
    if (receiver.Open(sender.Seal({{2}, 1, packet}, {}), {}, &contents) != Verdict::kAccepted) {
      return state.SkipWithError("the datagram was dropped");
    }
  }
}

BENCHMARK_CAPTURE(SealAndOpen, aes_256_gcm, CipherSuite::kAes256Gcm);
BENCHMARK_CAPTURE(SealAndOpen, aes_192_gcm, CipherSuite::kAes192Gcm);
BENCHMARK_CAPTURE(SealAndOpen, aes_128_gcm, CipherSuite::kAes128Gcm);
BENCHMARK_CAPTURE(SealAndOpen, chacha20_poly1305, CipherSuite::kChaCha20Poly1305);

}  // namespace
}  // namespace quern::gossip

BENCHMARK_MAIN();
