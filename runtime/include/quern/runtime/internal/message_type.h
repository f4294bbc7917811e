// A MessageType is a type whose values this program reads from queues, logs or batches. A stored message of protobuf or
// of an early Quern has no layout, so only the numbers of its fields identify them. Stores keep the first layout of
// each type, and such a message is refused once the struct has other numbers (docs/internals/stores.md).
//
// Users never include this header. Thread-safe. The types belong to the process, as its structs do.

#ifndef QUERN_RUNTIME_INTERNAL_MESSAGE_TYPE_H_
#define QUERN_RUNTIME_INTERNAL_MESSAGE_TYPE_H_

#include <atomic>
#include <map>
#include <string>
#include <string_view>

#include "quern/runtime/internal/schema.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// The kind whose description has the first layouts of all types of a cluster. It has no grains.
inline constexpr std::string_view kMessagesKind = "quern.messages";

// Returns the key of a first layout in KindDescription::messages.
std::string FirstLayoutKey(std::string_view type);

class MessageType {
 public:
  using Layouts = std::map<std::string, std::string>;  // as KindDescription::messages

  // Lists the type, usually before main(). `schema` is null if its values have no layout.
  MessageType(std::string (*name)(), const Schema* schema);
  ~MessageType();
  MessageType(const MessageType&) = delete;
  MessageType& operator=(const MessageType&) = delete;

  // Return OK if the bytes may be decoded.
  //   DATA_LOSS    They have no layout, and the struct has other numbers than at first. Its cause is kUnknownValue.
  //   UNAVAILABLE  They have no layout, and a node has yet to read the first layouts.
  Status Check(std::string_view bytes) const { return HasDoubts() ? Judge(bytes) : Status(); }
  static Status Check(std::string_view type, std::string_view bytes);

  // Returns true if the program has a type that is or may become a struct.
  static bool HasAny();
  // Adds the layouts of the structs that have none in `first`. It removes those of other types, whose values only
  // the next struct can name.
  static void AddFirstLayouts(Layouts& first);
  // Marks the structs that have other numbers than in `first`.
  static void CompareWith(const Layouts& first);
  // Adds 1 or -1 to the number of nodes that have yet to call CompareWith().
  static void CountAwaited(int change) { awaited_ += change; }

 private:
  bool HasDoubts() const { return awaited_ != 0 || is_renumbered_; }
  Status Judge(std::string_view bytes) const;

  static inline constinit std::atomic<int> awaited_ = 0;
  static inline constinit std::atomic<bool> has_renumbered_ = false;

  std::string (*const name_)();
  const Schema* const schema_;
  mutable std::atomic<bool> is_renumbered_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_MESSAGE_TYPE_H_
