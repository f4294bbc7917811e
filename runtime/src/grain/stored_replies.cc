#include "grain/stored_replies.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/record_marks.h"

namespace quern::internal {
namespace {

// An entry is its id, and then these bytes and the reply. Both parts are in base64 for URLs, because a
// control plane keeps marks as UTF-8.
struct [[gnu::packed]] ReplyHead {
  int64_t expires;  // nanoseconds since 1970
  uint64_t digest;
  uint8_t outcome;
};
constexpr size_t kReplyIdBytes = 15;
constexpr size_t kReplyIdLetters = kReplyIdBytes / 3 * 4;
constexpr size_t kReplyHeadLetters = (sizeof(ReplyHead) + 2) / 3 * 4;

std::string ReplyEntry(const KeyedRequest& request, uint8_t outcome, std::string_view reply) {
  const ReplyHead head{request.expires.time_since_epoch().count(), request.digest, outcome};
  std::string bytes(reinterpret_cast<const char*>(&head), sizeof head);
  return absl::StrCat(request.id, absl::WebSafeBase64Escape(bytes.append(reply)), ",");
}

// Reads at most `letters_max` behind the id of the first entry. A damaged entry counts as interrupted.
ReplyHead ReadReplyEntry(std::string_view text, size_t letters_max, std::string* reply) {
  text = text.substr(0, kReplyIdLetters + std::min(letters_max, text.size()));
  text = text.substr(0, text.find(','));
  text.remove_prefix(std::min(kReplyIdLetters, text.size()));
  ReplyHead head{0, 0, StoredReply::kInterrupted};
  if (absl::WebSafeBase64Unescape({text.data(), text.size()}, reply) &&
      reply->size() >= sizeof head) {
    std::memcpy(&head, reply->data(), sizeof head);
  }
  reply->erase(0, sizeof head);
  return head;
}

}  // namespace

std::string StoredReplies::IdOf(std::string_view caller, std::string_view type,
                                std::string_view key) {
  std::string all = absl::StrCat(caller.size(), ",", type.size(), ",");
  all.append(caller).append(type).append(key);
  XXH128_canonical_t hash;
  XXH128_canonicalFromHash(&hash, XXH3_128bits(all.data(), all.size()));
  return absl::WebSafeBase64Escape({reinterpret_cast<const char*>(hash.digest), kReplyIdBytes});
}

void StoredReplies::Load(StateSnapshot& stored) {
  const auto mark = stored.marks.lower_bound(std::string(kRepliesMarkPrefix));
  if (mark == stored.marks.end() || !mark->first.starts_with(kRepliesMarkPrefix)) return;
  text_ = mark->first.substr(kRepliesMarkPrefix.size());
  if (!text_.empty() && !text_.ends_with(',')) text_ += ',';
  stored.marks.erase(mark);
}

void StoredReplies::AddTo(StateSnapshot& snapshot) {
  if (empty()) return;
  std::string name;
  name.reserve(kRepliesMarkPrefix.size() + text_.size());
  name.append(kRepliesMarkPrefix).append(text_);
  for (Running& call : running_) {
    name += ReplyEntry(call.request, StoredReply::kInterrupted, "");
    call.was_written = true;
  }
  snapshot.marks.emplace(std::move(name), 1);
}

void StoredReplies::Expire(WallTime now) {
  std::string_view rest = text_;
  std::string unused;
  while (!rest.empty() &&
         WallTime(Duration(int64_t{ReadReplyEntry(rest, kReplyHeadLetters, &unused).expires})) <
             now) {
    rest.remove_prefix(rest.find(',') + 1);
  }
  text_.erase(0, text_.size() - rest.size());
}

std::optional<StoredReply> StoredReplies::Find(const std::string& id) const {
  const char* at = text_.data();
  if (!text_.starts_with(id)) {
    const std::string wanted = "," + id;
    at = static_cast<const char*>(memmem(at, text_.size(), wanted.data(), wanted.size()));
    if (at == nullptr) return std::nullopt;
    ++at;
  }
  StoredReply reply;
  const ReplyHead head = ReadReplyEntry({at, text_.data() + text_.size()}, SIZE_MAX, &reply.bytes);
  reply.digest = head.digest;
  reply.outcome = head.outcome;
  return reply;
}

void StoredReplies::Begin(const Envelope* envelope, KeyedRequest request) {
  running_.push_back({envelope, std::move(request)});
}

bool StoredReplies::WasWritten(const Envelope* envelope) const {
  return std::ranges::find(running_, envelope, &Running::envelope)->was_written;
}

void StoredReplies::End(const Envelope* envelope, std::optional<uint8_t> outcome,
                        std::string_view bytes) {
  const auto call = std::ranges::find(running_, envelope, &Running::envelope);
  if (outcome.has_value() || call->was_written) {
    text_ += ReplyEntry(call->request, outcome.value_or(StoredReply::kInterrupted), bytes);
  }
  running_.erase(call);
  ended_.NotifyAll();
}

bool StoredReplies::IsRunning(const Envelope* envelope) const {
  return std::ranges::find(running_, envelope, &Running::envelope) != running_.end();
}

// The handlers of a grain that wait at the same time run on one worker, so no notification is missed.
bool StoredReplies::AwaitEnd(const std::string& id, Time deadline) {
  const auto has_id = [&id](const Running& call) { return call.request.id == id; };
  if (std::ranges::none_of(running_, has_id)) return true;
  const FiberMutexLock lock(mutex_);
  while (std::ranges::any_of(running_, has_id)) {
    if (!ended_.WaitUntil(mutex_, deadline)) return false;
  }
  return true;
}

}  // namespace quern::internal
