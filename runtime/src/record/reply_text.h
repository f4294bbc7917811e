// Reads and writes the text in which a record has its latest replies: entries that each end with a comma
// (docs/internals/formats.md). Pure functions.

#ifndef QUERN_RUNTIME_SRC_RECORD_REPLY_TEXT_H_
#define QUERN_RUNTIME_SRC_RECORD_REPLY_TEXT_H_

#include <algorithm>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/escaping.h>

#include "record/row_formats.h"
#include "record/stored_replies.h"

namespace quern::internal {

inline constexpr size_t kReplyHeadLetters = (sizeof(ReplyHead) + 2) / 3 * 4;
// These bits of an expiry hold a digest of the message (RequestDigest).
inline constexpr int64_t kDigestBitsOfExpiry = (int64_t{1} << 24) - 1;

inline std::string EntryOfReply(const KeyedRequest& request, uint8_t outcome,
                                std::string_view reply) {
  const ReplyHead head{request.expires.time_since_epoch().count(), request.digest, outcome};
  std::string data(reinterpret_cast<const char*>(&head), sizeof head);
  return ReplyEntry(request.id, data.append(reply));
}

// Decodes at most `letters_max` behind the id of the first entry. Returns "" if they are damaged.
inline std::string DataOfFirstReply(std::string_view text, size_t letters_max = SIZE_MAX) {
  text = text.substr(0, kReplyIdLetters + std::min(letters_max, text.size()));
  text = text.substr(0, text.find(','));
  text.remove_prefix(std::min(kReplyIdLetters, text.size()));
  std::string data;
  if (!absl::WebSafeBase64Unescape({text.data(), text.size()}, &data)) data.clear();
  return data;
}

// A damaged reply counts as interrupted.
inline ReplyHead HeadOfReply(std::string_view data) {
  ReplyHead head{0, 0, StoredReply::kInterrupted};
  if (data.size() >= sizeof head) std::memcpy(&head, data.data(), sizeof head);
  return head;
}

inline WallTime ExpiryOfReply(std::string_view data) {
  return WallTime(Duration(int64_t{HeadOfReply(data).expires}));
}

inline StoredReply ReplyOfData(std::string data) {
  const ReplyHead head = HeadOfReply(data);
  data.erase(0, sizeof head);
  return {head.digest, head.outcome, std::move(data), WallTime(Duration(int64_t{head.expires}))};
}

inline WallTime ExpiryOfFirstReply(std::string_view text) {
  return ExpiryOfReply(DataOfFirstReply(text, kReplyHeadLetters));
}

// Returns the data of a reply that says only that its call has run.
inline std::string ErasedReply(std::string_view data) {
  const ReplyHead head{HeadOfReply(data).expires | kDigestBitsOfExpiry, 0, StoredReply::kErased};
  return {reinterpret_cast<const char*>(&head), sizeof head};
}

// Returns the place of the last entry with this id, or npos.
inline size_t PlaceOfReply(std::string_view text, const std::string& id) {
  size_t place = text.starts_with(id) ? 0 : std::string_view::npos;
  const std::string wanted = "," + id;
  for (size_t from = 0; const void* at = memmem(text.data() + from, text.size() - from,
                                                wanted.data(), wanted.size());) {
    from = place = static_cast<size_t>(static_cast<const char*>(at) - text.data()) + 1;
  }
  return place;
}

// Returns the size of the first entries, up to one that does not expire before `time`.
inline size_t BytesExpiringBefore(std::string_view text, WallTime time) {
  std::string_view rest = text;
  while (!rest.empty() && ExpiryOfFirstReply(rest) < time) rest.remove_prefix(rest.find(',') + 1);
  return text.size() - rest.size();
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_REPLY_TEXT_H_
