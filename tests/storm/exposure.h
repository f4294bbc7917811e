// An Exposure says which troubles a piece of work has met, and what they excuse.
//
// - A deploy, a drain, scaling, passivation and an exception of another piece may delay it a little.
// - A slow or closed receiver, its provider and a flood excuse the pieces of that receiver, until the
//   backlog has had the time that its work takes.
// - A fault excuses the pieces whose route may pass its nodes, until the cluster has had time for repairs.
//   Only a fault or a failed stop excuses a loss, and only of work that was never durable.

#ifndef QUERN_TESTS_STORM_EXPOSURE_H_
#define QUERN_TESTS_STORM_EXPOSURE_H_

#include <vector>

#include "ledger.h"

namespace quern::storm {

struct Exposure {
  Millis deadline = 0;       // by which it has ended
  bool may_fail = false;     // its sender may get an error
  bool may_be_lost = false;  // although it was accepted
  bool is_after_trouble = false;
};

// The troubles of one stream, each with the time by which the stream has recovered from it.
class Weather {
 public:
  Weather(const Ledger& ledger, const Stream& stream);

  // The piece must have been sent.
  Exposure ExposureOf(const Piece& piece) const;

  // Returns true if no other trouble disturbs the stream during this one.
  bool IsAlone(const Trouble& trouble) const;

 private:
  enum class Effect : uint8_t { kNone, kDelay, kBlock };
  struct Spell {
    const Trouble* trouble;
    Effect effect;
    Millis over;
  };

  Effect EffectOf(const Trouble& trouble) const;
  Millis RecoveredAt(const Trouble& trouble) const;
  Millis DrainTime(Millis at) const;
  bool Touches(const Trouble& trouble, const Piece& piece) const;
  bool HasSteadyRoute(const Trouble& fault, const Piece& piece) const;
  bool MayLose(const Trouble& fault, const Piece& piece) const;
  bool IsLong(const Piece& piece) const;
  Millis DelayedBy(const Trouble& trouble, Millis deadline) const;
  void AddStop(const Trouble& stop, const Piece& piece, Exposure& exposure) const;

  const Ledger& ledger_;
  const World& world_;
  const Stream& stream_;
  std::vector<Spell> spells_;  // by their beginnings
};

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_EXPOSURE_H_
