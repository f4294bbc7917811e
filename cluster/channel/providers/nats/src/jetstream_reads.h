// Reads logs. A reader keeps only a sequence, which means something else once the server has lost
// records and gives their sequences to new ones. So the store keeps a bookmark for each reader: the
// sequence and the time of a record at its position. A consumer does not survive such a loss, so the
// bookmark is compared with the log before each new consumer is made. A saved position has one, too.
//
// nats-server 2.15 may not report the records that a filter has skipped after its last match.
// LogBatch::next then stays before them until the next match, and no record is missed.
//
// For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_READS_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_READS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "jetstream_calls.h"
#include "jetstream_pulls.h"
#include "quern/runtime/logger.h"

namespace quern::jetstream {

class Reads {
 public:
  Reads(cluster::NatsClient& client, Calls& calls, Pulls& pulls, const Clock& clock, Logger& logger)
      : client_(client), calls_(calls), pulls_(pulls), clock_(clock), logger_(logger) {}

  // Makes `call` a DurableStore::Read() of the stream that it needs. Thread-safe.
  void Prepare(Call& call, LogQuery query, Time wait_end, DurableStore::Done<LogBatch> done);

  // Passes the sequence of the oldest record from `time` on to `then`, or else that of the next one.
  void Seek(const CallPtr& call, WallTime time, std::function<void(uint64_t)> then);

  // Returns the bookmark to save with a position, as "SEQUENCE NANOSECONDS", or "" if none is known.
  std::string BookmarkFor(const std::string& stream, const LogPosition& position);

  // Passes a saved position to `then`, or the first new record if the log has gone back behind it.
  void Resume(const CallPtr& call, const LogPosition& position, const std::string& bookmark,
              const std::function<void(uint64_t)>& then);

 private:
  // The record before a reader's position, or a later one.
  struct Bookmark {
    uint64_t sequence = 0;  // 0: the log was empty
    WallTime stored_at{};
    Time kept_since{};
  };
  struct Saved {
    uint64_t next = 0;
    Bookmark bookmark;
  };
  struct Read {
    std::string stream;
    LogQuery query;
    Time wait_end{};
    DurableStore::Done<LogBatch> done;
    std::optional<Bookmark> bookmark = {};
  };
  using ReadPtr = std::shared_ptr<Read>;  // shared with the requests of its call

  static std::string Key(const Read& read, uint64_t next);

  void Attempt(const CallPtr& call, const ReadPtr& read);
  // Passes the sequence at which a reader continues to `then`. That is `from`, unless records were lost.
  void CheckBookmark(const CallPtr& call, const Bookmark& mark, uint64_t from,
                     const std::function<void(uint64_t)>& then);
  // Note a record that the server has just shown, and return it.
  Bookmark Saw(const std::string& stream, const Bookmark& record);
  Bookmark SawEnd(const std::string& stream, const Answer& info);
  void OpenConsumer(const CallPtr& call, const ReadPtr& read);
  void Pull(const CallPtr& call, const ReadPtr& read, const PullerPtr& puller);
  void Complete(const CallPtr& call, const ReadPtr& read, const PullerPtr& puller,
                std::vector<StoredRecord> got);
  void KeepBookmark(const Read& read, uint64_t next);

  cluster::NatsClient& client_;
  Calls& calls_;
  Pulls& pulls_;
  const Clock& clock_;
  Logger& logger_;
  std::multimap<std::string, Bookmark> bookmarks_;  // of the readers that have no call in progress
  std::map<std::string, Bookmark> newest_;          // by stream
  std::map<std::string, Saved> saved_;              // by stream and subscriber
  bool has_large_records_ = false;                  // a reader has had one above kRereadBytesMax
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_READS_H_
