#include "jetstream_reads.h"

#include <algorithm>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "jetstream_limits.h"

namespace quern::jetstream {

std::string Reads::Key(const Read& read, uint64_t next) {
  return absl::StrCat(read.stream, " ", next, " ", read.query.pattern);
}

void Reads::Prepare(Call& call, LogQuery query, Time wait_end, DurableStore::Done<LogBatch> done) {
  const auto read =
      std::make_shared<Read>(Read{call.needs[0].name, std::move(query), wait_end, std::move(done)});
  call.attempt = [this, read](const CallPtr& started) { Attempt(started, read); };
  call.give_up = [this, read] {
    KeepBookmark(*read, read->query.from);
    read->done(LogBatch{.records = {}, .next = read->query.from});
  };
  call.fail = [this, read, fail = std::move(call.fail)](const Status& why) {
    KeepBookmark(*read, read->query.from);
    fail(why);
  };
}

void Reads::Seek(const CallPtr& call, WallTime time, std::function<void(uint64_t)> then) {
  if (time == WallTime::max() || time <= WallTime()) {
    return calls_.Ask(call, StreamInfo(call->needs[0]), [=, this](const Answer& info) {
      SawEnd(call->needs[0].name, info);
      const bool end = time == WallTime::max() || info.messages == 0;
      then(end ? info.last_sequence + 1 : info.first_sequence);
    });
  }
  const std::string stream = call->needs[0].name;
  calls_.Ask(call, {"$JS.API.CONSUMER.CREATE." + stream, SeekRequest(stream, time)},
             [=, this](const Answer& made) {
               client_.Publish("$JS.API.CONSUMER.DELETE." + stream + "." + Token(made.consumer), "",
                               "");
               then(made.delivered_sequence + 1);
             });
}

void Reads::Attempt(const CallPtr& call, const ReadPtr& read) {
  const std::string key = Key(*read, read->query.from);
  if (const auto kept = bookmarks_.find(key); !read->bookmark && kept != bookmarks_.end()) {
    read->bookmark = bookmarks_.extract(kept).mapped();
  }
  if (!read->bookmark) {
    return calls_.Ask(call, StreamInfo(call->needs[0]), [=, this](const Answer& info) {
      read->bookmark = SawEnd(read->stream, info);
      OpenConsumer(call, read);
    });
  }
  if (const PullerPtr kept = pulls_.Reuse(call, key)) return Pull(call, read, kept);
  CheckBookmark(call, *read->bookmark, read->query.from, [=, this](uint64_t next) {
    if (next == read->query.from) return OpenConsumer(call, read);
    calls_.Finish(call);
    read->done(LogBatch{.records = {}, .next = next});
  });
}

// If the record is gone, the log's limits may have removed it. All younger records then have higher
// sequences.
void Reads::CheckBookmark(const CallPtr& call, const Bookmark& mark, uint64_t from,
                          const std::function<void(uint64_t)>& then) {
  if (mark.sequence == 0) return then(from);
  // Each of these two checks can show that nothing is lost.
  const auto reread = [=, this](const std::function<void()>& otherwise) {
    const Request get = GetMessage(call->needs[0], absl::StrCat(R"("seq":)", mark.sequence));
    calls_.Ask(call, get, [=](const Answer& found) {
      const bool same = found.error.ok() && found.message.stored_at == mark.stored_at;
      same ? then(from) : otherwise();
    });
  };
  const auto seek = [=, this](const std::function<void(uint64_t)>& otherwise) {
    const WallTime after = std::min(mark.stored_at, WallTime::max() - Duration(1)) + Duration(1);
    Seek(call, after, [=](uint64_t younger) {
      const bool reused = younger <= mark.sequence && younger < from;
      reused ? otherwise(younger) : then(from);
    });
  };
  const auto rewind = [=, this](uint64_t younger) {
    const std::string& stream = call->needs[0].name;
    logger_.Log(LogLevel::kError,
                "a durable log has lost records: a reader continues with the new ones",
                {{"stream", stream}, {"position", from}, {"next", younger}});
    newest_.erase(stream);
    then(younger);
  };
  if (!has_large_records_) return reread([=] { seek(rewind); });
  // Many readers that read large records again would fill a slow link.
  seek([=](uint64_t younger) { reread([=] { rewind(younger); }); });
}

Reads::Bookmark Reads::Saw(const std::string& stream, const Bookmark& record) {
  if (newest_.size() >= kBookmarksMax) newest_.clear();
  Bookmark& newest = newest_[stream];
  if (record.stored_at >= newest.stored_at) newest = record;
  return record;
}

// After a loss, the end is older than the newest record that was seen.
Reads::Bookmark Reads::SawEnd(const std::string& stream, const Answer& info) {
  newest_.erase(stream);
  return Saw(stream, {info.last_sequence, info.last_stored_at});
}

// A subscriber keeps its bookmark until it has passed that record. A newer one may be from after a loss
// that only another reader has noticed.
std::string Reads::BookmarkFor(const std::string& stream, const LogPosition& position) {
  if (saved_.size() >= kBookmarksMax) saved_.clear();
  auto& [next, bookmark] = saved_[stream + " " + position.subscriber];
  if (position.next < next || position.next > bookmark.sequence + 1) bookmark = newest_[stream];
  next = position.next;
  if (bookmark.sequence == 0) return "";
  return absl::StrCat(bookmark.sequence, " ", bookmark.stored_at.time_since_epoch().count());
}

void Reads::Resume(const CallPtr& call, const LogPosition& position, const std::string& bookmark,
                   const std::function<void(uint64_t)>& then) {
  saved_.erase(call->needs[0].name + " " + position.subscriber);
  const std::pair<std::string, std::string> words = absl::StrSplit(bookmark, ' ');
  uint64_t sequence = 0;
  int64_t time = 0;
  if (!absl::SimpleAtoi(words.first, &sequence) || !absl::SimpleAtoi(words.second, &time))
    return then(position.next);
  CheckBookmark(call, {sequence, WallTime(Duration(time))}, position.next,
                [=, this](uint64_t next) {
                  // The end of the log is the bookmark of the reader's first save.
                  Seek(call, WallTime::max(), [=](uint64_t /*end*/) { then(next); });
                });
}

void Reads::OpenConsumer(const CallPtr& call, const ReadPtr& read) {
  const Request create{"$JS.API.CONSUMER.CREATE." + read->stream,
                       ReaderRequest(read->stream, read->query.pattern, read->query.from)};
  calls_.Ask(call, create, [=, this](const Answer& created) {
    const std::string consumer = read->stream + "." + Token(created.consumer);
    Pull(call, read, pulls_.Open(call, consumer, /*is_reader=*/true));
  });
}

void Reads::Pull(const CallPtr& call, const ReadPtr& read, const PullerPtr& puller) {
  pulls_.Pull(
      call, puller, read->query.count, read->wait_end - clock_.Now(),
      [=, this](std::vector<StoredRecord> got) { Complete(call, read, puller, std::move(got)); });
}

// A reader that has got nothing asks how far its consumer has skipped. Where there is a gap, the
// stream says whether its limits have caused that. Records that an idle reader has let pass are not missed.
void Reads::Complete(const CallPtr& call, const ReadPtr& read, const PullerPtr& puller,
                     std::vector<StoredRecord> got) {
  const uint64_t from = read->query.from;
  for (const StoredRecord& stored : got) {
    has_large_records_ |= stored.record.bytes.size() > kRereadBytesMax;
  }
  const auto batch = std::make_shared<LogBatch>();
  batch->next = got.empty() ? from : std::max(from, got.back().sequence + 1);
  // A consumer that is asked to start beyond the end starts at the end.
  std::erase_if(got, [&](const StoredRecord& stored) { return stored.sequence < from; });
  batch->records = std::move(got);
  const auto finish = [=, this] {
    if (!batch->records.empty()) {
      read->bookmark =
          Saw(read->stream, {batch->records.back().sequence, batch->records.back().stored_at});
    }
    KeepBookmark(*read, batch->next);
    pulls_.Keep(call, puller, Key(*read, batch->next));
    calls_.Finish(call);
    read->done(std::move(*batch));
  };
  const auto check_gap = [=, this](uint64_t gap_end) {
    const bool idle = batch->records.empty();
    if (gap_end <= from && !idle) return finish();
    calls_.Ask(call, StreamInfo(call->needs[0]), [=, this](const Answer& info) {
      const uint64_t gone_before =
          idle ? info.first_sequence : std::min(info.first_sequence, gap_end);
      const uint64_t unseen = std::max(from, puller->caught_up);
      batch->expired = std::max(gone_before, unseen) - unseen;
      batch->next = std::max(batch->next, gone_before);
      if (idle) puller->caught_up = info.last_sequence + 1;
      read->bookmark = SawEnd(read->stream, info);
      finish();
    });
  };
  if (!batch->records.empty()) return check_gap(batch->records.front().sequence);
  calls_.Ask(call, {"$JS.API.CONSUMER.INFO." + puller->consumer}, [=, this](const Answer& info) {
    if (info.deliveries != puller->deliveries) {
      return calls_.Failed(call, absl::UnavailableError("a record was lost on its way"));
    }
    batch->next = std::max(batch->next, info.delivered_sequence + 1);
    check_gap(batch->next);
  });
}

// A reader that has ended leaves its bookmark behind, so the oldest one makes room.
void Reads::KeepBookmark(const Read& read, uint64_t next) {
  if (!read.bookmark) return;
  if (bookmarks_.size() >= kBookmarksMax) {
    const auto age = [](const auto& entry) { return entry.second.kept_since; };
    bookmarks_.erase(std::ranges::min_element(bookmarks_, {}, age));
  }
  bookmarks_.emplace(Key(read, next), *read.bookmark)->second.kept_since = clock_.Now();
}

}  // namespace quern::jetstream
