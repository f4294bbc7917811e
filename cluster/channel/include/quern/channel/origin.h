// An Origin identifies a value on a named channel. A handler that stores it together with the effect
// of the value can recognise a duplicate even after its own restart.
//
// Plain values.

#ifndef QUERN_CHANNEL_ORIGIN_H_
#define QUERN_CHANNEL_ORIGIN_H_

#include <cstdint>

namespace quern {

struct Origin {
  uint64_t sender = 0;       // a random number of the sending handle
  uint64_t sequence = 0;     // rises with each send of that handle, from 1; there may be gaps
  bool redelivered = false;  // it was sent before, and this or another receiver may have had it

  friend bool operator==(const Origin&, const Origin&) = default;
};

template <typename T>
struct Received {
  T value;
  Origin origin;
};

}  // namespace quern

#endif  // QUERN_CHANNEL_ORIGIN_H_
