#include "tools/backup/nats_stream.h"

#include <unordered_set>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "jetstream_format.h"
#include "jetstream_subjects.h"
#include "json_fields.h"
#include "quern/runtime/random.h"

namespace quern::tools {
namespace {

std::string IdOf(const boost::json::object& message) {
  constexpr std::string_view kLabel = "\nNats-Msg-Id: ";
  std::string headers;
  absl::Base64Unescape(cluster::TextOf(message, "hdrs"), &headers);
  const size_t found = headers.find(kLabel);
  if (found == headers.npos) return {};
  headers.erase(0, found + kLabel.size());
  return headers.substr(0, headers.find('\r'));
}

}  // namespace

StatusOr<NatsStream::Info> NatsStream::Describe() {
  const StatusOr<boost::json::object> answer = api_.Ask("STREAM.INFO." + name_, {});
  if (!answer.ok()) return answer.status();
  const boost::json::object* const config = cluster::ObjectOf(*answer, "config");
  const boost::json::object* const state = cluster::ObjectOf(*answer, "state");
  if (config == nullptr || state == nullptr) {
    return absl::FailedPreconditionError("JetStream does not describe the stream " + name_);
  }
  Info info{.config = *config,
            .messages = cluster::NumberOf(*state, "messages"),
            .subjects = cluster::NumberOf(*state, "num_subjects"),
            .first = cluster::NumberOf(*state, "first_seq"),
            .last = cluster::NumberOf(*state, "last_seq")};
  if (info.messages == 0) info.first = info.last + 1;
  return info;
}

StatusOr<NatsStream::Message> NatsStream::Next(uint64_t sequence) {
  const StatusOr<boost::json::object> answer =
      api_.Ask("STREAM.MSG.GET." + name_, {{"seq", sequence}, {"next_by_subj", ">"}});
  if (!answer.ok()) return answer.status();
  const boost::json::object* const found = cluster::ObjectOf(*answer, "message");
  std::string payload;
  if (found == nullptr || cluster::NumberOf(*found, "seq") < sequence ||
      !absl::Base64Unescape(cluster::TextOf(*found, "data"), &payload)) {
    return absl::FailedPreconditionError("JetStream returns a malformed message of " + name_);
  }
  return Message{WithRoot(name_, cluster::TextOf(*found, "subject")),
                 cluster::NumberOf(*found, "seq"), std::move(payload), IdOf(*found)};
}

std::string NatsStream::WithRoot(const std::string& root, const std::string& subject) const {
  const size_t dot = subject.find('.');
  const bool is_own = subject.starts_with(name_ + ".") || subject.starts_with(name_ + "@");
  return is_own && dot != subject.npos ? root + subject.substr(dot) : subject;
}

// A write moves its subject to the end, so the walk continues until it has seen as many as the stream has.
Status NatsStream::ForEachSubject(const Visitor& visit, uint64_t* missed) {
  constexpr uint64_t kReadsPerMessage = 10;
  constexpr uint64_t kSpareReads = 100'000;
  StatusOr<Info> info = Describe();
  if (!info.ok()) return info.status();
  const uint64_t reads_max = kReadsPerMessage * info->messages + kSpareReads;
  std::unordered_set<std::string> seen;
  uint64_t next = 1;
  for (uint64_t reads = 0; reads < reads_max; ++reads) {
    if (next > info->last) {
      info = Describe();
      if (!info.ok() || seen.size() >= info->subjects) return info.status();
    }
    StatusOr<Message> message = Next(next);
    if (!message.ok() && missed != nullptr && info->subjects > seen.size())
      *missed = info->subjects - seen.size();
    if (!message.ok()) return absl::IsNotFound(message.status()) ? Status() : message.status();
    next = message->sequence + 1;
    if (!seen.insert(message->subject).second) continue;
    if (Status visited = visit(*std::move(message)); !visited.ok()) return visited;
  }
  return absl::AbortedError(name_ +
                            " is written faster than it can be read: try again under less load");
}

// A server before 2.10 ignores first_seq. There, a purge up to a sequence beyond the end has that effect.
Status NatsStream::Create(boost::json::object config, uint64_t first) {
  const StatusOr<boost::json::object> account = api_.Ask("INFO", {});
  if (!account.ok()) return account.status();
  root_ = jetstream::RootIn(cluster::TextOf(*account, "domain"), name_);
  boost::json::array subjects = cluster::ArrayOf(config, "subjects");
  for (boost::json::value& subject : subjects) {
    if (subject.is_string()) subject = WithRoot(root_, subject.get_string().c_str());
  }
  config["subjects"] = std::move(subjects);
  config.erase("first_seq");
  if (first > 1) config["first_seq"] = first;
  Status status = api_.Ask("STREAM.CREATE." + name_, config).status();
  if (!status.ok() || first <= 1) return status;
  StatusOr<Info> info = Describe();
  if (info.ok() && info->first < first) {
    status = api_.Ask("STREAM.PURGE." + name_, {{"seq", first}}).status();
    info = status.ok() ? Describe() : status;
  }
  if (info.ok()) last_ = info->last;
  return info.status();
}

StatusOr<uint64_t> NatsStream::Append(const std::string& subject, const std::string& payload) {
  return api_.Publish(
      WithRoot(root_, subject),
      std::string(jetstream::kRestoredIdPrefix) + std::to_string(SystemRandom().Next()), payload);
}

Status NatsStream::Put(const Message& message) {
  if (Status skipped = SkipTo(message.sequence - 1); !skipped.ok()) return skipped;
  const StatusOr<uint64_t> sequence = Append(message.subject, message.payload);
  if (!sequence.ok()) return sequence.status();
  last_ = *sequence;
  if (last_ == message.sequence) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(name_, " has stored the message ",
                                                    message.sequence, " as ", last_,
                                                    ": stop all that publish to it"));
}

Status NatsStream::SkipTo(uint64_t last) {
  while (last_ < last) {
    const StatusOr<uint64_t> filler = Append(name_ + ".gap", "");
    if (!filler.ok()) return filler.status();
    last_ = *filler;
    const auto deleted =
        api_.Ask("STREAM.MSG.DELETE." + name_, {{"seq", last_}, {"no_erase", true}});
    if (!deleted.ok()) return deleted.status();
  }
  return absl::OkStatus();
}

}  // namespace quern::tools
