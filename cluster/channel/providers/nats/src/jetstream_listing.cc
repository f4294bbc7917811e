#include "jetstream_listing.h"

#include <algorithm>
#include <array>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "jetstream_limits.h"
#include "jetstream_log_note.h"
#include "quern/channel/internal/durable_checks.h"
#include "quern/channel/topic_name.h"
#include "quern/support/url.h"

namespace quern::jetstream {
namespace {

// One attempt. Its requests share it.
class Listing : public std::enable_shared_from_this<Listing> {
 public:
  Listing(Calls& calls, CallPtr call, Resource positions, ListQuery query,
          DurableStore::Done<StoreListing> done)
      : calls_(calls),
        call_(std::move(call)),
        positions_(std::move(positions)),
        query_(std::move(query)),
        done_(std::move(done)) {}

  // The end of the log is read first, so that a name which is missed begins at or behind it.
  void Start() {
    calls_.Ask(call_, StreamInfo(call_->needs[0]), [self = shared_from_this()](const Answer& log) {
      const uint64_t end = log.last_sequence + 1;
      self->result_ = {log.messages == 0 ? end : log.first_sequence, end, log.messages_max};
      self->result_.protected_from = NoteOfLog(log.description).protected_from;
      self->ReadNames();
    });
  }

 private:
  void ReadNames() {
    const std::string filter = query_.subscriber.empty() ? ">" : "*." + Token(query_.subscriber);
    const Request names{.subject = positions_.info,
                        .payload = absl::StrCat(R"({"subjects_filter":")", filter, "\"}"),
                        .expected = {kNoStreamFound}};
    calls_.Ask(call_, names, [self = shared_from_this()](const Answer& info) {
      for (const std::string& subject : info.subjects) {
        self->names_.push_back(support::PercentDecoded(subject.substr(subject.find('.') + 1)));
      }
      self->ReadPositions();
    });
  }

  void ReadPositions() {
    if (read_ == names_.size()) {
      calls_.Finish(call_);
      return done_(std::move(result_));
    }
    std::vector<Request> reads;
    for (size_t i = read_; i < std::min(names_.size(), read_ + kListingBatch); ++i) {
      reads.push_back(GetMessage(positions_, absl::StrCat(R"("last_by_subj":")", positions_.name,
                                                          ".", Token(names_[i]), "\"")));
    }
    calls_.AskAll(call_, reads, [self = shared_from_this()](const std::vector<Answer>& found) {
      const size_t from = self->result_.positions.size();
      for (const Answer& one : found) self->Add(self->names_[self->read_++], one.message);
      self->FindUnread(from);
    });
  }

  // Leaves out a position that has been purged or is malformed.
  void Add(const std::string& name, const StoredRecord& stored) {
    LogPosition position{.subscriber = name, .saved_at = stored.stored_at};
    if (!absl::SimpleAtoi(stored.record.bytes, &position.next)) return;
    if (ValidateTopicPattern(stored.record.topic).ok()) position.pattern = stored.record.topic;
    position.unread = position.next;
    result_.positions.push_back(std::move(position));
  }

  // next_by_subj takes wildcards (nats-server, server/jetstream_api.go, jsMsgGetRequest).
  void FindUnread(size_t from) {
    const Resource& log = call_->needs[0];
    std::vector<Request> reads;
    std::vector<size_t> lagging;
    for (size_t i = from; i < result_.positions.size(); ++i) {
      const LogPosition& position = result_.positions[i];
      if (!durable::NeedsUnread(query_, result_, position)) continue;
      lagging.push_back(i);
      reads.push_back(GetMessage(
          log,
          absl::StrCat(R"("seq":)", std::max(position.next, result_.first), R"(,"next_by_subj":")",
                       log.name, ".", Tokens(position.pattern, /*wildcards=*/true), "\"")));
    }
    calls_.AskAll(call_, reads,
                  [self = shared_from_this(), lagging](const std::vector<Answer>& found) {
                    StoreListing& result = self->result_;
                    for (size_t i = 0; i < found.size(); ++i) {
                      result.positions[lagging[i]].unread =
                          found[i].error.ok() ? found[i].message.sequence : result.end;
                    }
                    self->ReadPositions();
                  });
  }

  Calls& calls_;
  const CallPtr call_;
  const Resource positions_;
  const ListQuery query_;
  const DurableStore::Done<StoreListing> done_;
  std::vector<std::string> names_;
  size_t read_ = 0;  // of names_
  StoreListing result_;
};

// One attempt to list the queues. Its requests share it.
class QueueListing : public std::enable_shared_from_this<QueueListing> {
 public:
  QueueListing(Calls& calls, CallPtr call, const Layout& layout, const ListQuery& query,
               DurableStore::Done<StoreListing> done)
      : calls_(calls), call_(std::move(call)), layout_(layout), done_(std::move(done)) {
    for (const std::string& name : query.except) except_.insert(layout.Jobs({.name = name}).name);
  }

  // The server has no cursor for streams. So a page must begin with a name that has been read, which proves
  // that no deletion has moved another one in front of it.
  void ReadNames(size_t from) {
    const Request names{"$JS.API.STREAM.NAMES", absl::StrCat(R"({"offset":)", from, "}")};
    calls_.Ask(call_, names, [self = shared_from_this(), from](const Answer& page) {
      if (from > 0 && (page.streams.empty() || page.streams.front() > self->last_)) {
        return self->ReadNames(0);
      }
      for (const std::string& stream : page.streams) self->Note(stream);
      const size_t end = from + page.streams.size();
      end < page.streams_total ? self->ReadNames(end - 1) : self->ReadQueues(0);
    });
  }

 private:
  void Note(const std::string& stream) {
    if (stream <= last_) return;
    last_ = stream;
    const std::optional<std::string> dead = layout_.DeadLettersBeside(stream);
    if (dead.has_value() && !except_.contains(stream)) streams_.push_back({stream, *dead});
  }

  void ReadQueues(size_t from) {
    if (from >= streams_.size()) {
      calls_.Finish(call_);
      return done_(std::move(result_));
    }
    std::vector<Request> reads;
    for (size_t i = from; i < std::min(streams_.size(), from + kListingBatch); ++i) {
      for (const std::string& stream : streams_[i]) {
        reads.push_back({.subject = "$JS.API.STREAM.INFO." + stream, .expected = {kNoStreamFound}});
      }
    }
    calls_.AskAll(call_, reads,
                  [self = shared_from_this(), from](const std::vector<Answer>& found) {
                    for (size_t i = 0; 2 * i < found.size(); ++i) {
                      self->Add(self->streams_[from + i][0], found[2 * i], found[2 * i + 1]);
                    }
                    self->ReadQueues(from + kListingBatch);
                  });
  }

  void Add(const std::string& stream, const Answer& jobs, const Answer& dead) {
    const std::optional<std::string> name = layout_.QueueOf(stream, dead.description);
    const std::optional<std::string> type = TypeOfQueue(jobs.description);
    if (name && type) result_.queues.push_back({*name, *type, {jobs.messages, dead.messages}});
  }

  Calls& calls_;
  const CallPtr call_;
  const Layout& layout_;
  const DurableStore::Done<StoreListing> done_;
  std::set<std::string> except_;                     // streams
  std::string last_;                                 // the highest name that has been read
  std::vector<std::array<std::string, 2>> streams_;  // of the jobs and dead letters of each queue
  StoreListing result_;
};

// next_by_subj takes wildcards, and reading a message does not consume it. The stream's root may be unknown.
// A queue is read with ">": with any other wildcard, nats-server 2.9.10 hides a record after a later one was deleted.
void ListRecordsFrom(Calls& calls, const CallPtr& call, const Resource& stream, PeekQuery query,
                     const std::shared_ptr<std::vector<StoredRecord>>& records,
                     const DurableStore::Done<std::vector<StoredRecord>>& done) {
  const std::string filter =
      query.pattern.empty() ? ">" : "*." + Tokens(query.pattern, /*wildcards=*/true);
  Request next = GetMessage(stream, absl::StrCat(R"("seq":)", std::max<uint64_t>(query.from, 1),
                                                 R"(,"next_by_subj":")", filter, "\""));
  if (call->needs.empty()) next.expected.insert(kNoStreamFound);  // else the call creates it again
  calls.Ask(call, next, [=, &calls](const Answer& found) {
    if (found.error.ok()) records->push_back(found.message);
    if (found.error.ok() && records->size() < std::min(query.count, durable_limits::kBatchMax)) {
      PeekQuery rest = query;
      rest.from = found.message.sequence + 1;
      return ListRecordsFrom(calls, call, stream, std::move(rest), records, done);
    }
    calls.Finish(call);
    done(std::move(*records));
  });
}

}  // namespace

void AttemptRecordListing(Calls& calls, const CallPtr& call, const Resource& stream,
                          const PeekQuery& query,
                          const DurableStore::Done<std::vector<StoredRecord>>& done) {
  ListRecordsFrom(calls, call, stream, query, std::make_shared<std::vector<StoredRecord>>(), done);
}

void AttemptQueueListing(Calls& calls, const CallPtr& call, const Layout& layout,
                         const ListQuery& query, const DurableStore::Done<StoreListing>& done) {
  std::make_shared<QueueListing>(calls, call, layout, query, done)->ReadNames(0);
}

void AttemptListing(Calls& calls, const CallPtr& call, const Resource& positions,
                    const ListQuery& query, const DurableStore::Done<StoreListing>& done) {
  std::make_shared<Listing>(calls, call, positions, query, done)->Start();
}

}  // namespace quern::jetstream
