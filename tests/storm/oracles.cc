#include "oracles.h"

#include <map>
#include <set>
#include <tuple>

#include "exposure.h"

namespace quern::storm {
namespace {

constexpr int kUsefulPercent = 80;
constexpr Millis kMeasuredMin = 5000;   // of an overload
constexpr Millis kLateOrLost = 15'000;  // for so long after its deadline, a piece may still be late
constexpr Millis kShortStep = 3000;     // within the default of stop_handler_timeout
constexpr int kStepsInterrupted = 64;   // by one event, at most

bool IsRefusal(const Status& status) {
  return absl::IsUnavailable(status) || absl::IsResourceExhausted(status);
}

bool HasLostItsSender(const Ledger& ledger, const Piece& piece) {
  return std::ranges::any_of(ledger.troubles, [&](const Trouble& trouble) {
    const bool ends = trouble.is_stop ||
                      IsOneOf(trouble.event.kind, {EventKind::kCrash, EventKind::kCrashDatacenter});
    return ends && trouble.until >= piece.sent && std::ranges::count(trouble.nodes, piece.node) > 0;
  });
}

class StreamJudge {
 public:
  StreamJudge(const Ledger& ledger, const Stream& stream, std::vector<Violation>& violations)
      : ledger_(ledger), stream_(stream), weather_(ledger, stream), violations_(violations) {}

  void JudgeAll() {
    for (const Piece& piece : ledger_.pieces) {
      if (piece.stream != stream_.feature || !piece.sent) continue;
      const Exposure exposure = weather_.ExposureOf(piece);
      if (IsConserved(piece, exposure)) JudgeService(piece, exposure);
    }
    for (const Trouble& trouble : ledger_.troubles) {
      if (trouble.event.kind != EventKind::kOverload) continue;
      if (trouble.event.stream == stream_.feature) JudgeOverload(trouble);
    }
    JudgeEpochs();
  }

 private:
  void Report(const std::string& oracle, const std::string& symptom, const std::string& example) {
    const std::string name = oracle + ": " + NameOf(stream_.feature) + ": " + symptom;
    auto found = std::ranges::find(violations_, name, &Violation::name);
    if (found == violations_.end())
      found = violations_.insert(found, {name, example, stream_.feature});
    ++found->count;
  }

  // The store could not tell two activations with one epoch apart.
  void JudgeEpochs() {
    std::set<std::tuple<std::string, int, Epoch>> seen;
    for (const Activation& activation : ledger_.activations) {
      if (activation.stream != stream_.feature) continue;
      const std::string& datacenter = ledger_.datacenter_of.at(activation.node);
      if (seen.emplace(datacenter, activation.key, activation.epoch).second) continue;
      Report("conservation", "starts twice under one epoch",
             "key " + std::to_string(activation.key) + " at " + Seconds(activation.from));
    }
  }

  bool IsConserved(const Piece& piece, const Exposure& exposure) {
    const char* const symptom = ConservationSymptom(piece, exposure);
    if (symptom != nullptr) Report("conservation", symptom, Describe(piece));
    return symptom == nullptr;
  }

  const char* ConservationSymptom(const Piece& piece, const Exposure& exposure) const {
    const bool is_audited = piece.copies > 0;
    const bool has_effect = is_audited ? piece.stored > 0 : piece.done.has_value();
    const bool is_whole = is_audited ? piece.stored == piece.copies : has_effect;
    if (stream_.scope == kMirrored && HasFault())
      return nullptr;  // a failover loses the last saves
    if (is_audited && piece.stored > piece.copies) return "stored twice";
    if (!is_audited && !IsRepeated(stream_) && piece.times_done > 1) return "done twice";
    if (stream_.feature == Feature::kTransaction && has_effect && !is_whole) return "half stored";
    if (piece.repeated_steps > kStepsInterrupted * std::ssize(ledger_.troubles)) {
      return "recorded steps run again";
    }
    if (!piece.is_accepted()) {
      const bool is_refused = piece.answered && IsRefusal(piece.answer) && !piece.was_in_doubt;
      return is_refused && has_effect ? "refused but done" : nullptr;
    }
    if (is_whole || !piece.given_up.ok()) return nullptr;
    if (exposure.may_be_lost && !piece.is_ask) return nullptr;
    return piece.tries == 0 ? "lost" : "begun and lost";
  }

  bool HasFault() const {
    return std::ranges::any_of(ledger_.troubles,
                               [](const Trouble& trouble) { return IsFault(trouble.event.kind); });
  }

  void JudgeService(const Piece& piece, const Exposure& exposure) {
    const char* const oracle =
        exposure.may_fail || exposure.is_after_trouble ? "recovery" : "isolation";
    if (!piece.given_up.ok()) {
      // A workflow has no limit of tries, so only an error of its own may end it.
      if (!exposure.may_fail || stream_.feature == Feature::kWorkflow) {
        Report(oracle, "given up with " + CodeOf(piece.given_up), Describe(piece));
      }
    } else if (!piece.is_accepted()) {
      // The search for a grain gives up shortly before the timeout, so that it can refuse the ask.
      const bool has_timed_out =
          absl::IsDeadlineExceeded(piece.answer) ||
          (IsRefusal(piece.answer) && piece.answered >= *piece.sent + piece.timeout / 10 * 9);
      const bool was_hasty = has_timed_out && *piece.sent + piece.timeout < exposure.deadline;
      const bool was_full = stream_.mailbox != 0 && absl::IsResourceExhausted(piece.answer);
      if (exposure.may_fail || was_hasty || was_full) return;
      Report(oracle, piece.answered ? "fails with " + CodeOf(piece.answer) : "is never answered",
             Describe(piece));
    } else if (IsCutOff(piece) && !exposure.may_fail) {
      Report(oracle, "a short step is cut off", Describe(piece));
    } else if (piece.ended() > exposure.deadline) {
      Report(oracle, "late", Describe(piece) + "; its deadline was " + Seconds(exposure.deadline));
    }
  }

  // A stop or a move lets a short handler finish. A step that it cancels repeats its call of the provider.
  bool IsCutOff(const Piece& piece) const {
    return stream_.feature == Feature::kWorkflow && absl::IsCancelled(piece.interrupted) &&
           stream_.work_ms <= kShortStep && piece.throws == 0;
  }

  static std::string CodeOf(const Status& status) {
    return absl::StatusCodeToString(status.code());
  }

  struct Tally {
    Millis sent = 0;
    Millis succeeded = 0;
  };

  // Work that is not asked for waits, so JudgeService() sees from its deadlines how fast it is done.
  void JudgeOverload(const Trouble& flood) {
    const Millis from = flood.from + 2 * Millis{stream_.timeout_ms};
    const Millis until = std::min(flood.until, Millis{ledger_.plan.world.seconds} * 1000);
    const bool asks = CanAsk(stream_.feature) && stream_.tells == 0;
    if (!asks || until - from < kMeasuredMin || !weather_.IsAlone(flood)) return;
    std::map<int, Tally> callers;
    Millis useful = 0;
    Millis refused = 0;
    Millis unknown = 0;
    for (const Piece& piece : ledger_.pieces) {
      if (piece.stream != stream_.feature || piece.role == Role::kImpatient) continue;
      const bool is_hot = SharesReceiver(stream_) || piece.key == 0 ||
                          (stream_.feature == Feature::kTransaction && piece.key == 1);
      if (!is_hot || piece.answered < from || piece.answered > until) continue;
      ++callers[piece.caller].sent;
      if (piece.answer.ok()) ++callers[piece.caller].succeeded;
      ++(piece.answer.ok() ? useful : IsRefusal(piece.answer) ? refused : unknown);
    }
    const Millis capacity =
        Lanes(stream_) * (until - from) / ServiceTime(ledger_.plan.world, stream_);
    const std::string period = "from " + Seconds(from) + " to " + Seconds(until) + ", ";
    const std::string outcomes = period + std::to_string(useful) + " asks succeed, " +
                                 std::to_string(refused) + " are refused and " +
                                 std::to_string(unknown) + " have an unknown outcome";
    if (useful + 1 < capacity * kUsefulPercent / 100) {
      return Report("recovery", "too little useful work under overload",
                    outcomes + "; the capacity is " + std::to_string(capacity));
    }
    if (unknown > refused + capacity / 4 + 1) {
      Report("recovery", "overload is not refused early", outcomes);
    }
    for (const auto& [caller, tally] : callers) {
      const Millis share = std::min<Millis>(tally.sent, capacity / std::ssize(callers));
      if (2 * (tally.succeeded + 1) >= share) continue;
      Report("recovery", "unfair under overload",
             outcomes + "; caller " + std::to_string(caller) + " gets " +
                 std::to_string(tally.succeeded) + " of its share of " + std::to_string(share));
    }
  }

  const Ledger& ledger_;
  const Stream& stream_;
  const Weather weather_;
  std::vector<Violation>& violations_;
};

}  // namespace

std::vector<Violation> Judge(const Ledger& ledger) {
  std::vector<Violation> violations;
  for (const Mishap& mishap : ledger.mishaps) {
    const std::string name =
        "recovery: " + (mishap.stream ? NameOf(*mishap.stream) : "cluster") + ": " + mishap.what;
    if (std::ranges::count(violations, name, &Violation::name) > 0) continue;
    violations.push_back({name, mishap.why.ToString(), mishap.stream, 1});
  }
  for (const Stream& stream : ledger.plan.streams) {
    StreamJudge(ledger, stream, violations).JudgeAll();
  }
  return violations;
}

Millis OwedUntil(const Ledger& ledger) {
  Millis until = 0;
  for (const Stream& stream : ledger.plan.streams) {
    const Weather weather(ledger, stream);
    for (const Piece& piece : ledger.pieces) {
      if (piece.stream != stream.feature || !piece.sent || !piece.given_up.ok()) continue;
      if (piece.answered && (piece.is_ask || piece.done || !piece.answer.ok())) continue;
      const Exposure exposure = weather.ExposureOf(piece);
      const bool is_owed =
          piece.answered ? !exposure.may_be_lost : !HasLostItsSender(ledger, piece);
      if (is_owed) until = std::max(until, exposure.deadline + kLateOrLost);
    }
  }
  return until;
}

}  // namespace quern::storm
