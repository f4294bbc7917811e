#include "discovery/seed_round.h"

#include <algorithm>
#include <utility>

#include "discovery/sample.h"

namespace quern::gossip {
namespace {

constexpr size_t kFailuresShown = 3;

constexpr Problem kBadSeed{"bad_seed", "a seed is malformed and is skipped; correct it"};
constexpr Problem kDnsFailed{
    "dns_failed",
    "the name of a seed cannot be looked up, and is tried again; check it and the name servers"};
constexpr Problem kTooManySeeds{
    "too_many_seeds",
    "a source has more seeds than are needed, so each round takes a sample; check that it lists "
    "only this cluster"};
constexpr Problem kOwnAddress{
    "own_address",
    "a seed is this member itself and is skipped; joining needs the address of another",
    LogLevel::kInfo};
constexpr Problem kJoinFailed{"join_failed",
                              "a seed cannot be joined, and is tried again; check that it runs, "
                              "with this cluster's name and key"};

}  // namespace

SeedRound::SeedRound(Shared& shared, const Options& options, Done done)
    : shared_(shared),
      options_(options),
      done_(std::move(done)),
      end_(shared.executor, [this] { Finish(); }) {}

void SeedRound::Supply(std::vector<std::string> seeds) {
  if (seeds.size() > limits::kSourceSeedsMax) {
    shared_.problems.Report(kTooManySeeds, std::to_string(seeds.size()) + " seeds");
  }
  KeepSample(limits::kSourceSeedsMax, shared_.random, &seeds);
  for (const std::string& text : seeds) {
    const StatusOr<MemberAddress> seed = MemberAddress::Parse(text, shared_.default_port);
    if (!seed.ok()) {
      NoteFailure(text, kBadSeed, seed.status());
    } else if (!seed->NeedsLookup()) {
      Consider(seed->place.ToString());
    } else {
      ++sources_;
      Expand(*seed, shared_.resolver,
             lifetime_.Guard([this, name = *seed](StatusOr<Expansion> found) {
               OnExpanded(name, std::move(found));
             }));
    }
  }
  --sources_;
  Advance();
}

void SeedRound::OnExpanded(const MemberAddress& seed, StatusOr<Expansion> expansion) {
  --sources_;
  if (!expansion.ok()) {
    NoteFailure(seed.ToString(), kDnsFailed, expansion.status());
    return Advance();
  }
  std::vector<std::string>& addresses = expansion->addresses;
  if (expansion->omitted > 0) shared_.problems.Report(kTooManySeeds, seed.ToString());
  // SRV records have an order. Otherwise all members would join the same few.
  if (!seed.is_service) KeepSample(addresses.size(), shared_.random, &addresses);
  for (const std::string& address : addresses) Consider(address);
  Advance();
}

void SeedRound::Consider(const std::string& address) {
  if (shared_.own_addresses.contains(address)) return shared_.problems.Report(kOwnAddress, address);
  if (considered_.size() < limits::kCandidatesMax && considered_.insert(address).second) {
    waiting_.push_back(address);
  }
}

void SeedRound::Advance() {
  const limits::RoundBounds& bounds = options_.bounds;
  while (!waiting_.empty() && under_way_ < bounds.at_once && attempts_ < bounds.attempts &&
         successes_ < bounds.successes) {
    const std::string address = std::move(waiting_.front());
    waiting_.pop_front();
    if (!options_.is_explicit &&
        (shared_.owner.HasMemberAt(address) || shared_.owner.HasMemberAt("tcp://" + address))) {
      continue;
    }
    ++under_way_;
    ++attempts_;
    shared_.owner.JoinAddress(address, lifetime_.Guard([this, address](const Status& status) {
      OnJoined(address, status);
    }));
  }
  if (under_way_ == 0 && sources_ == 0) end_.Set(Duration::zero());
}

void SeedRound::OnJoined(const std::string& address, const Status& status) {
  --under_way_;
  if (status.ok()) {
    if (++successes_ == 1 && options_.is_explicit) end_.Set(limits::kJoinGrace);
  } else if (absl::IsAlreadyExists(status)) {
    shared_.problems.Report(kOwnAddress, address);
  } else {
    NoteFailure(address, kJoinFailed, status);
  }
  Advance();
}

void SeedRound::NoteFailure(const std::string& seed, const Problem& problem, const Status& status) {
  if (failures_.size() < kFailuresShown) failures_.push_back(status);
  if (options_.is_explicit) return;
  // A new cause is worth a line, such as a wrong key at a seed that was down before.
  const std::string why(status.message());
  shared_.problems.ReportOf(seed + why, problem, why);
}

void SeedRound::Finish() {
  const Done done = std::exchange(done_, nullptr);
  if (!done) return;
  if (successes_ > 0 || failures_.empty()) return done(successes_);
  absl::StatusCode code = failures_.front().code();
  std::string text = "no seed has accepted this member";
  for (const Status& failure : failures_) {
    if (failure.code() != code) code = absl::StatusCode::kUnavailable;
    text.append(&failure == &failures_.front() ? ": " : "; ")
        .append(std::string(failure.message()));
  }
  done(Status(code, text));
}

}  // namespace quern::gossip
