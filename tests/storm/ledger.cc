#include "ledger.h"

#include <limits>
#include <utility>

#include "quern/runtime/random.h"

namespace quern::storm {
namespace {

constexpr int kFloodCallers = 2;
constexpr int kGoodBetweenThrowers = 2;
constexpr Millis kTriesOfPoison = 3;

struct Rhythm {
  Millis from = 0;
  Millis until = 0;
  Millis period = 0;
  int burst = 1;
  Millis timeout = 0;
};

// The times of a caller depend on nothing but its stream and its number, so they stay as a plan shrinks.
void AddCaller(Ledger& ledger, const Stream& stream, Role role, int number, const Rhythm& rhythm) {
  const auto random =
      SeededRandom(ledger.plan.world.seed)->Fork(NameOf(stream.feature) + std::to_string(number));
  Caller caller{stream.feature, role, stream.node + (IsLocal(stream) ? 0 : number)};
  const Millis until = std::min(rhythm.until, Millis{ledger.plan.world.seconds} * 1000);
  for (Millis start = rhythm.from; start < until; start += rhythm.period) {
    const auto jitter = static_cast<Millis>(random->Below(std::min<Millis>(rhythm.period, 4000)));
    for (int i = 0; i < rhythm.burst && start + jitter / 2 < until; ++i) {
      const int key = static_cast<int>(random->Below(stream.keys));
      const int id = static_cast<int>(ledger.pieces.size());
      caller.pieces.push_back(id);
      ledger.pieces.push_back({.id = id,
                               .stream = stream.feature,
                               .caller = static_cast<int>(ledger.callers.size()),
                               .role = role,
                               .key = role == Role::kFlood ? 0 : key,
                               .due = start + jitter / 2,
                               .timeout = rhythm.timeout,
                               .is_ask = CanAsk(stream.feature) && stream.tells == 0,
                               .copies = StoredCopies(stream)});
    }
  }
  ledger.callers.push_back(std::move(caller));
}

// Lets pieces throw, so far apart that their receiver has time to start again. A receiver that does hardly anything
// else has to back off, so good pieces lie between them.
void MarkThrowers(Ledger& ledger, const Stream& stream, const Event& event) {
  std::vector<Piece*> pieces;
  for (Piece& piece : ledger.pieces) {
    if (piece.stream == stream.feature && piece.role == Role::kRegular) pieces.push_back(&piece);
  }
  std::ranges::stable_sort(pieces, {}, &Piece::due);
  Millis next = event.at_ms;
  int good = kGoodBetweenThrowers;
  for (Piece* piece : pieces) {
    if (good++ < kGoodBetweenThrowers || piece->due < next ||
        piece->due > event.at_ms + event.for_ms)
      continue;
    good = 0;
    piece->throws = event.kind == EventKind::kPoison ? std::numeric_limits<int>::max() : 1;
    const Millis failures = event.kind == EventKind::kPoison ? kTriesOfPoison : 1;
    next = piece->due + failures * (event.amount + 10 * (stream.start_ms + stream.stop_ms));
  }
}

// Its asks take no work. Each comes a moment before a regular piece for the same key, because it can harm only
// the calls that are under way with it.
void AddImpatientCaller(Ledger& ledger, const Stream& stream, const Event& event) {
  const int first = static_cast<int>(
      std::ranges::find(ledger.callers, stream.feature, &Caller::stream) - ledger.callers.begin());
  Caller caller{stream.feature, Role::kImpatient, stream.node + (IsLocal(stream) ? 0 : event.node)};
  for (const int regular : ledger.callers[first].pieces) {
    Piece piece = ledger.pieces[regular];
    if (piece.due < event.at_ms || piece.due > event.at_ms + event.for_ms) continue;
    piece.id = static_cast<int>(ledger.pieces.size());
    piece.caller = static_cast<int>(ledger.callers.size());
    piece.role = Role::kImpatient;
    piece.due -= std::min<Millis>(piece.due % 4, event.amount - 1);
    piece.timeout = event.amount;
    piece.is_ask = true;
    piece.throws = 0;
    caller.pieces.push_back(piece.id);
    ledger.pieces.push_back(piece);
  }
  ledger.callers.push_back(std::move(caller));
}

void AddStreamEvent(Ledger& ledger, const Stream& stream, const Event& event) {
  const Millis until = event.at_ms + event.for_ms;
  if (event.kind == EventKind::kResize || event.kind == EventKind::kPassivate) return;
  ledger.troubles.push_back({.event = event, .from = event.at_ms, .until = until});
  if (event.kind == EventKind::kThrow || event.kind == EventKind::kPoison) {
    MarkThrowers(ledger, stream, event);
  } else if (event.kind == EventKind::kImpatient) {
    AddImpatientCaller(ledger, stream, event);
  } else if (event.kind == EventKind::kOverload) {
    const Millis period = kFloodCallers * stream.work_ms / (event.amount * Lanes(stream));
    for (int i = 0; i < kFloodCallers; ++i) {
      AddCaller(ledger, stream, Role::kFlood, stream.callers + i,
                {event.at_ms, until, std::max<Millis>(period, 1), 1, stream.timeout_ms});
    }
  }
}

}  // namespace

Ledger::Ledger(Plan its_plan) : plan(std::move(its_plan)) {
  for (const Stream& stream : plan.streams) {
    const Rhythm rhythm{0, std::numeric_limits<Millis>::max(), stream.period_ms, stream.burst,
                        stream.timeout_ms};
    for (int i = 0; i < stream.callers; ++i) AddCaller(*this, stream, Role::kRegular, i, rhythm);
  }
  for (const Event& event : plan.events) {
    if (ConcernsStream(event.kind)) AddStreamEvent(*this, *plan.Find(event.stream), event);
  }
}

const Trouble* Ledger::Find(EventKind kind, Feature stream, Millis at) const {
  for (const Trouble& trouble : troubles) {
    const Event& event = trouble.event;
    if (event.kind != kind || event.stream != stream) continue;
    if (event.at_ms <= at && at < event.at_ms + event.for_ms) return &trouble;
  }
  return nullptr;
}

std::string Seconds(Millis time) {
  return std::to_string(time / 1000) + "." + std::to_string(1000 + time % 1000).substr(1) + " s";
}

std::string Describe(const Piece& piece) {
  std::string text = NameOf(piece.stream) + " piece " + std::to_string(piece.id) + " for key " +
                     std::to_string(piece.key);
  if (piece.role == Role::kImpatient) text += " of the impatient caller";
  if (piece.role == Role::kFlood) text += " of the flood";
  if (piece.throws > 0) text += ", which throws";
  if (!piece.sent) return text + ": not sent";
  text += ": sent from node-" + std::to_string(piece.node) + " at " + Seconds(*piece.sent);
  if (piece.answered) {
    text += piece.is_ask || !piece.answer.ok()
                ? ", answered at " + Seconds(*piece.answered) + " with " + piece.answer.ToString()
                : ", accepted";
  }
  text += ", begun " + std::to_string(piece.tries) + " times";
  if (!piece.interrupted.ok()) text += ", interrupted by " + piece.interrupted.ToString();
  if (piece.done) text += ", done at " + Seconds(*piece.done);
  if (!piece.given_up.ok()) text += ", given up with " + piece.given_up.ToString();
  if (piece.copies == 0) return text;
  return text + ", " + std::to_string(piece.stored) + " of " + std::to_string(piece.copies) +
         " copies stored";
}

std::string Describe(const Trouble& trouble) {
  std::string text =
      Seconds(trouble.from) + " to " + Seconds(trouble.until) + ": " + NameOf(trouble.event.kind);
  if (ConcernsStream(trouble.event.kind)) text += " in " + NameOf(trouble.event.stream);
  if (trouble.is_stop) text += ", stop of";
  for (const int node : trouble.nodes) text += " node-" + std::to_string(node);
  return trouble.result.ok() ? text : text + ", which returns " + trouble.result.ToString();
}

}  // namespace quern::storm
