// A ReadTable decides which reads get a kept reply, which share a request, and when a request is sent
// (docs/internals/datacenters.md). It has no I/O and no clock, and never accesses an Envelope. Owner only.

#ifndef QUERN_RUNTIME_SRC_GRAIN_READ_TABLE_H_
#define QUERN_RUNTIME_SRC_GRAIN_READ_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <absl/container/flat_hash_map.h>
#include <absl/container/node_hash_map.h>

#include "quern/runtime/clock.h"

namespace quern::internal {

class Envelope;

class ReadTable {
 public:
  using Reply = std::shared_ptr<const std::string>;

  struct Key {
    uint64_t grain;    // Cell::id() of its proxies
    std::string read;  // everything on which the reply may depend
  };
  struct Reader {
    Envelope* ask;
    Time deadline;
    Duration max_age;
  };
  // A request that the caller has to send with the message of `model`, and to finish with End().
  struct Request {
    Envelope* model;
    Time deadline;
  };
  struct Begun {
    Reply reply;  // null: the table has taken the reader
    std::optional<Request> request;
  };
  enum class Outcome : uint8_t {
    kAnswered,   // by the grain or its filters, perhaps with an error
    kUnreached,  // so the kept reply is still the newest that is known
    kTimedOut,   // likewise
  };
  struct Ended {
    std::vector<Reader> readers;  // they get the result
    std::optional<Request> next;
  };

  explicit ReadTable(size_t bytes_max) : bytes_max_(bytes_max) {}

  Begun Read(const Key& key, const Reader& reader, Time now);
  // Ends the request for `key`. `reply` is null after an error.
  Ended End(const Key& key, Reply reply, Outcome outcome, Time now);

  // Enclose each other message to a grain. No reply is kept that may lack its effect.
  void BeginMessage(uint64_t grain);
  void EndMessage(uint64_t grain);

  size_t bytes() const { return bytes_; }

 private:
  struct Place {
    uint64_t grain;
    const std::string* read;
  };
  struct Flight {
    Time sent;
    Time deadline;
    bool is_current;  // no other message to the grain has been under way since `sent`
    std::vector<Reader> readers;
  };
  // It has a reply, a flight or both.
  struct Entry {
    Reply reply;
    Time as_of;     // when the request of `reply` was sent
    Duration took;  // by that request
    Time last_read;
    Duration max_age;  // the highest of its readers
    std::list<Place>::iterator used;
    std::optional<Flight> flight;
    std::vector<Reader> waiting;  // for the next flight
  };
  struct Grain {
    size_t messages = 0;
    absl::node_hash_map<std::string, Entry> entries;
  };

  static Request Start(const Grain& grain, Entry& entry, std::vector<Reader> readers, Time now);
  static size_t BytesOf(const Entry& entry);
  void DropReply(Entry& entry);
  void RemoveIfEmpty(uint64_t grain, const std::string& read);
  void Trim(Time now);

  const size_t bytes_max_;
  size_t bytes_ = 0;
  absl::flat_hash_map<uint64_t, Grain> grains_;
  std::list<Place> used_;  // of the replies, the least recently used one first
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_READ_TABLE_H_
