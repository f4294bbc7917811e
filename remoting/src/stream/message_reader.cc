#include "stream/message_reader.h"

#include <algorithm>
#include <utility>

#include "quern/runtime/codec.h"
#include "quern/support/little_endian.h"

namespace quern::remoting {
namespace {

constexpr char kMark = '\xF5';  // occurs in no UTF-8 text
constexpr size_t kTypeLengthAt = 1;
constexpr size_t kBodyLengthAt = 2;
constexpr size_t kTypeAt = 6;
constexpr std::string_view kLargeIntegerType = "quern.uint64";

}  // namespace

std::string_view TypeInFrame(std::string_view type, std::string_view body, internal::Sign sign) {
  return internal::SignBeside(sign, body) == internal::kSignOfUint64 ? kLargeIntegerType : type;
}

std::string MessageHead(std::string_view type, size_t body_bytes) {
  std::string head = {kMark, static_cast<char>(type.size())};
  support::AppendLittle(static_cast<uint32_t>(body_bytes), head);
  head.append(type);
  return head;
}

Status CheckMessageSize(const StreamPipe& pipe, std::string_view type, size_t body_bytes) {
  const size_t limit = pipe.options().message_bytes_max;
  if (body_bytes <= limit) return absl::OkStatus();
  const Status error = absl::InvalidArgumentError(
      std::string(type) + " has " + std::to_string(body_bytes) +
      " bytes, and StreamOptions::message_bytes_max is " + std::to_string(limit));
  return WithReason(pipe.Labelled(error), Reason::kMessageTooLarge);
}

StatusOr<std::string> MessageReader::NextType() {
  if (Status read = Fill(head_, kTypeAt); !read.ok()) return read;
  if (head_.empty()) return std::string();
  const size_t type_bytes = static_cast<unsigned char>(head_[kTypeLengthAt]);
  if (head_.front() != kMark || type_bytes == 0) {
    return pipe_.Labelled(absl::DataLossError("the next bytes were not written by Send()"));
  }
  if (Status read = Fill(head_, kTypeAt + type_bytes); !read.ok()) return read;
  const std::string_view type = std::string_view(head_).substr(kTypeAt);
  return std::string(type == kLargeIntegerType ? Codec<uint64_t>::kName : type);
}

StatusOr<std::optional<std::string>> MessageReader::Receive(std::string_view type,
                                                            internal::Sign sign) {
  const StatusOr<std::string> next = NextType();
  if (!next.ok()) return next.status();
  if (next->empty()) return std::optional<std::string>();
  if (*next != type) {
    return pipe_.Labelled(
        absl::InvalidArgumentError("the next message is " + *next + ", not " + std::string(type)));
  }
  const size_t body_bytes = support::LoadLittle<uint32_t>(&head_[kBodyLengthAt]);
  if (Status size = CheckMessageSize(pipe_, type, body_bytes); !size.ok()) return size;
  if (Status read = Fill(body_, body_bytes); !read.ok()) return read;
  const bool is_large = std::string_view(head_).substr(kTypeAt) == kLargeIntegerType;
  Status fits = internal::CheckSign(is_large ? internal::kSignOfUint64 : internal::kSignOfSigned,
                                    sign, body_);
  if (!fits.ok()) return pipe_.Labelled(fits);
  head_.clear();
  return std::optional(std::exchange(body_, {}));
}

Status MessageReader::CheckBetweenMessages() const {
  if (head_.empty()) return absl::OkStatus();
  return pipe_.Labelled(
      absl::FailedPreconditionError("cannot read bytes within a message; call Receive() first"));
}

Status MessageReader::Fill(std::string& part, size_t size) {
  while (part.size() < size) {
    // The buffer grows as bytes arrive, so a declared length allocates little.
    const size_t filled = part.size();
    part.resize(std::min(size, filled + limits::kStreamDataBytesMax));
    const StatusOr<size_t> count = pipe_.ReadSome(std::span(part).subspan(filled));
    part.resize(filled + count.value_or(0));
    if (!count.ok() || head_.empty()) return count.status();
    if (*count == 0) return pipe_.Labelled(absl::DataLossError("it ends within a message"));
  }
  return absl::OkStatus();
}

}  // namespace quern::remoting
