// Consecutive tells often differ only in their bodies. Each side then checks and converts the other fields once
// per run. The bytes on the wire are those of single messages.
//
// A run begins with its second message, so scattered tells copy nothing. No I/O. Used by one thread at a time.

#ifndef QUERN_REMOTING_SRC_CONNECTION_TELL_RUN_H_
#define QUERN_REMOTING_SRC_CONNECTION_TELL_RUN_H_

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include <absl/container/inlined_vector.h>

#include "connection/envelope.h"
#include "frame/fields.h"
#include "quern/remoting/internal/worker_lanes.h"

namespace quern::remoting {

// The encoded fields of a valid message, and their hashes.
struct PreparedFields {
  std::string_view bytes;
  uint64_t receiver = 0;  // a hash
  uint64_t pair = 0;      // the hash of its sender and receiver
  uint64_t run = 0;       // unique in this process; 0 if the message continues none
};

class SentRun {
 public:
  // Returns null unless the message continues the run. The result is valid until Note().
  const PreparedFields* Find(const UserMessage& message) const;
  // Notes a valid message that has not continued the run.
  void Note(const UserMessage& message, const PreparedFields& fields);

 private:
  uint64_t NextRun() const;

  uint64_t last_pair_ = 0;
  UserMessage first_;  // without its body
  std::string bytes_;  // empty before the first run
  PreparedFields fields_;
};

class ReceivedRun {
 public:
  // Acts as ReadEnvelope() and sets the type name, if the message continues the run. Otherwise returns false.
  bool Read(std::string_view bytes, Arrival* arrival, UserMessage* out) const;
  // Returns only the body of such a message.
  std::optional<std::string_view> BodyOf(std::string_view bytes) const;
  // Notes a valid message without headers, as ReadEnvelope() has read it from `bytes`.
  void Note(std::string_view bytes, const Arrival& arrival, const UserMessage& message);

 private:
  uint64_t last_flow_ = 0;
  std::string head_;  // up to the tag of the body, inclusive; empty before the first run
  Arrival arrival_;
  UserMessage first_;  // without its body
};

// The next tells of a run within a frame. It copies their bodies, because the connection may close, and free
// the frame, while they are delivered.
class TellGroup {
 public:
  // Takes `first`, which must outlive it, and advances `in` past the tells that follow, as far as they fit.
  TellGroup(const ReceivedRun& run, std::string_view first, FieldReader& in);
  TellGroup(const TellGroup&) = delete;
  TellGroup& operator=(const TellGroup&) = delete;

  std::span<GroupedTell> tells() { return {tells_.data(), tells_.size()}; }

 private:
  static constexpr size_t kTellsMax = 32;

  absl::InlinedVector<GroupedTell, kTellsMax> tells_;
  std::array<char, 8192> bodies_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_CONNECTION_TELL_RUN_H_
