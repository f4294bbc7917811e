#include "grain/stored_answer.h"

#include <exception>

#include <absl/strings/cord.h>

#include "base/describe_exception.h"
#include "grain/copied_ask.h"
#include "grain/request_digest.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/provider_error.h"
#include "quern/runtime/internal/utf8.h"

namespace quern::internal {
namespace {

constexpr size_t kStoredErrorBytesMax = 1024;
// In a stored error, the value of kProviderPayload follows the text behind this mark.
constexpr std::string_view kStoredProviderMark = "\nquern.provider=";

}  // namespace

void StoreOutcome(StoredReplies& replies, const Envelope& envelope, const CopiedAsk& copy) {
  std::string bytes;
  if (const Status& error = copy.status(); !error.ok()) {
    bytes = Utf8Prefix(std::string(error.message()), kStoredErrorBytesMax);
    if (const auto provider = error.GetPayload(kProviderPayload))
      bytes.append(kStoredProviderMark).append(std::string(*provider));
    return replies.End(&envelope, static_cast<uint8_t>(error.code()), bytes);
  }
  if (Caught([&] { bytes = copy.EncodeReply(); }))
    return replies.End(&envelope, StoredReply::kInterrupted, "");
  if (bytes.size() > kStoredReplyBytesMax)
    return replies.End(&envelope, StoredReply::kTooLarge, "");
  replies.End(&envelope, 0, bytes);
}

Status StoredError(const StoredReply& stored) {
  const size_t mark = stored.bytes.rfind(kStoredProviderMark);
  Status error(static_cast<absl::StatusCode>(stored.outcome), stored.bytes.substr(0, mark));
  if (mark != std::string::npos) {
    error.SetPayload(kProviderPayload,
                     absl::Cord(stored.bytes.substr(mark + kStoredProviderMark.size())));
  }
  return error;
}

Status CheckStoredSort(const StoredReply& stored, const WireEntry& wire) {
  return CheckWireValue(SortOfStoredReply(stored.digest, stored.bytes), SortOfReply(wire),
                        stored.bytes);
}

void AnswerWithStored(Envelope& envelope, const WireEntry& wire,
                      const StatusOr<std::string>& reply) {
  if (!envelope.is_ask()) {
    if (!reply.ok()) ReportFailedTell(envelope, reply.status());
    return;
  }
  if (!reply.ok()) {
    FailAsk(&envelope, reply.status());
  } else if (ClaimReply(&envelope)) {
    void* const slot = envelope.ask().slot;
    if (const std::exception_ptr thrown = Caught([&] { wire.decode_reply(*reply, slot); })) {
      envelope.signature->construct_error(slot,
                                          DescribeException(thrown, "the Codec of the reply"));
    }
    FinishReply(&envelope);
  }
}

}  // namespace quern::internal
