// A NatsStream reads and fills one stream of JetStream. Its calls fail as those of JetStreamApi. The subjects of
// a Message name no domain (jetstream_subjects.h), so that it can be stored in any.
//
// For a single thread, which each call blocks.

#ifndef QUERN_TOOLS_BACKUP_NATS_STREAM_H_
#define QUERN_TOOLS_BACKUP_NATS_STREAM_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "tools/replicas/jetstream_api.h"

namespace quern::tools {

class NatsStream {
 public:
  struct Info {
    boost::json::object config;
    uint64_t messages = 0;
    uint64_t subjects = 0;
    uint64_t first = 0;  // the sequence of the oldest message, or else of the next one
    uint64_t last = 0;
  };
  struct Message {
    std::string subject;
    uint64_t sequence = 0;
    std::string payload;
    std::string id = {};  // its header Nats-Msg-Id, if it was read
  };
  using Visitor = std::function<Status(Message)>;

  // `api` must outlive the object.
  NatsStream(JetStreamApi& api, std::string name) : api_(api), name_(std::move(name)) {}

  const std::string& name() const { return name_; }
  StatusOr<Info> Describe();

  // Returns the first message at or after a sequence, or NOT_FOUND.
  StatusOr<Message> Next(uint64_t sequence);

  // Visits one message per subject of a stream that keeps only the last one, while others write to it.
  // `missed` gets the number of subjects without a message, which were removed meanwhile or are damaged.
  //   ABORTED  They write faster than it can be read.
  Status ForEachSubject(const Visitor& visit, uint64_t* missed = nullptr);

  // Creates the stream, whose first message then gets the sequence `first`.
  Status Create(boost::json::object config, uint64_t first);

  // Stores a message, and returns its sequence.
  StatusOr<uint64_t> Append(const std::string& subject, const std::string& payload);
  // Stores a message under its sequence, after Create() of this object.
  Status Put(const Message& message);
  // Uses up the sequences up to `last`, likewise.
  Status SkipTo(uint64_t last);

 private:
  std::string WithRoot(const std::string& root, const std::string& subject) const;

  JetStreamApi& api_;
  const std::string name_;
  std::string root_ = name_;  // of the subjects that Create() has chosen
  uint64_t last_ = 0;         // that it has written or skipped
};

}  // namespace quern::tools

#endif  // QUERN_TOOLS_BACKUP_NATS_STREAM_H_
