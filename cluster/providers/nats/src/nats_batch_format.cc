#include "nats_batch_format.h"

#include <iterator>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "nats_writer.h"

namespace quern::cluster {
namespace {

constexpr char kJournalKeys[] = "=undo.";  // EscapeKeyToken() never returns this token
constexpr char kJournalHeader[] = "Quern-Journal";
constexpr char kUndoHeader[] = "Quern-Undo";

std::string JournalHeadText(const JournalHead& head) {
  return absl::StrCat(head.slot, " ", head.batch, " ", head.parts, " ", head.messages, " ",
                      head.undone);
}

NatsRequest JournalMessage(const NatsBucket& bucket, const std::string& key) {
  return {.subject = bucket.Subject(key), .headers = {{"KV-Operation", "DEL"}}};
}

}  // namespace

std::string JournalPartKey(const std::string& slot, uint64_t part) {
  return absl::StrCat(kJournalKeys, slot, ".", part);
}

std::string JournalEndKey(const std::string& slot) {
  return absl::StrCat(kJournalKeys, slot, ".end");
}

std::optional<JournalHead> JournalHeadOf(const StoredMessage& message) {
  const std::vector<std::string> words = absl::StrSplit(message.Header(kJournalHeader), ' ');
  if (words.size() < 5) return std::nullopt;
  JournalHead head{words[0], words[1]};
  const bool is_valid = absl::SimpleAtoi(words[2], &head.parts) &&
                        absl::SimpleAtoi(words[3], &head.messages) &&
                        absl::SimpleAtoi(words[4], &head.undone);
  return is_valid ? std::optional(std::move(head)) : std::nullopt;
}

std::optional<UndoPlace> UndoPlaceOf(const StoredMessage& message) {
  const std::string text = message.Header(kUndoHeader);
  if (text.empty()) return std::nullopt;
  const std::vector<std::string> words = absl::StrSplit(text, ' ');
  UndoPlace place{words[0]};
  const bool is_valid = words.size() >= 4 && absl::SimpleAtoi(words[1], &place.part) &&
                        absl::SimpleAtoi(words[2], &place.offset) &&
                        absl::SimpleAtoi(words[3], &place.length);
  return is_valid ? std::optional(std::move(place)) : std::nullopt;
}

void AddJournal(const NatsBucket& bucket, const std::vector<std::string>& former,
                size_t part_bytes_max, JournalHead& head, std::vector<NatsRequest>& records) {
  std::vector<NatsRequest> all;
  for (size_t i = 0; i < records.size(); ++i) {
    if (all.empty() || all.back().payload.size() + former[i].size() > part_bytes_max)
      all.push_back(JournalMessage(bucket, JournalPartKey(head.slot, all.size())));
    std::string& part = all.back().payload;
    records[i].headers.emplace_back(kUndoHeader, absl::StrCat(head.slot, " ", all.size() - 1, " ",
                                                              part.size(), " ", former[i].size()));
    part += former[i];
  }
  head.parts = all.size();
  std::ranges::move(records, std::back_inserter(all));
  all.push_back(JournalMessage(bucket, JournalEndKey(head.slot)));
  head.messages = all.size();
  all.front().headers.emplace_back(kJournalHeader, JournalHeadText(head));
  all.back().headers.emplace_back(kJournalHeader, JournalHeadText(head));
  records = std::move(all);
}

NatsRequest EmptyJournalPart(const NatsBucket& bucket, JournalHead head, uint64_t part,
                             uint64_t sequence) {
  NatsRequest write = PublishRequest(bucket, JournalPartKey(head.slot, part), sequence);
  write.headers.emplace_back("KV-Operation", "DEL");
  head.parts = 0;
  if (part == 0) write.headers.emplace_back(kJournalHeader, JournalHeadText(head));
  return write;
}

// The expected sequence stops a server that knows no batches from storing it.
NatsRequest BatchFence(const NatsBucket& bucket, const JournalHead& head) {
  NatsRequest fence = PublishRequest(bucket, JournalEndKey(head.slot), kNeverReached);
  fence.headers.emplace_back(kBatchIdHeader, head.batch);
  fence.headers.emplace_back(kBatchSequenceHeader, "0");
  return fence;
}

}  // namespace quern::cluster
