#include "quern/channel/stream_channel.h"

#include <absl/strings/str_cat.h>

#include "quern/channel/hub.h"
#include "quern/gossip/gossip.h"

namespace quern {
namespace {

// Each stream has a listener of its own at the sender, so only its receiver finds it.
std::string ListenerName(uint64_t number) { return absl::StrCat("quern.channel.", number); }

}  // namespace

Status StreamWriter::Refuse(uint64_t bytes) {
  const std::string text =
      absl::StrCat("the stream was declared with ", *size_, " bytes, and has ", bytes);
  stream_.Abort(text);
  return absl::InvalidArgumentError(text);
}

Status StreamWriter::Write(std::string_view bytes) {
  if (size_ && bytes.size() > *size_ - written_) return Refuse(written_ + bytes.size());
  Status written = stream_.Write(bytes);
  if (written.ok()) written_ += bytes.size();
  return written;
}

Status StreamWriter::Finish() {
  return size_ && written_ != *size_ ? Refuse(written_) : stream_.Finish();
}

StatusOr<size_t> StreamReader::ReadSome(std::span<char> buffer) {
  if (!failure_.ok()) return failure_;
  StatusOr<size_t> count = stream_.ReadSome(buffer);
  if (!count.ok() || !head_.size || buffer.empty()) return count;
  read_ += *count;
  if (*count == 0 ? read_ == *head_.size : read_ <= *head_.size) return count;
  const std::string text =
      absl::StrCat("the stream was declared with ", *head_.size, " bytes, and ",
                   *count == 0 ? "ends after " : "has at least ", read_);
  stream_.Abort(text);
  return failure_ = absl::DataLossError(text);
}

StatusOr<StreamSender> StreamSender::Open(Channels& channels, gossip::Gossip& gossip,
                                          std::string_view name, const SendOptions& options) {
  if (options.choice == ReceiverChoice::kBroadcast ||
      options.delivery != DeliveryMode::kAtMostOnce) {
    return absl::InvalidArgumentError(
        "a stream is not kept, so it cannot be broadcast or repeated; begin it again if it fails");
  }
  auto offers = channels.Send<channel::StreamOffer>(name, options);
  if (!offers.ok()) return offers.status();
  return StreamSender(gossip, *std::move(offers));
}

StatusOr<StreamWriter> StreamSender::Begin(StreamHead head, const SendCall& call) const {
  const uint64_t number = SystemRandom().Next();
  StatusOr<remoting::StreamListener> listener = gossip_->ListenForStreams(ListenerName(number));
  if (!listener.ok()) return listener.status();
  const std::optional<uint64_t> size = head.size;
  const Receipt receipt =
      offers_.Send({std::string(gossip_->self().id.view()), number, std::move(head)}, call).Wait();
  if (!receipt.ok()) return receipt.status();

  StatusOr<remoting::ByteStream> stream = listener->Accept(remoting::StreamOptions().open_timeout);
  if (absl::IsDeadlineExceeded(stream.status())) {
    return absl::UnavailableError(receipt.node() + " has not fetched the stream; begin it again");
  }
  if (!stream.ok()) return stream.status();
  return StreamWriter(*std::move(stream), size, receipt.node());
}

StatusOr<StreamReceiver> StreamReceiver::Open(Channels& channels, gossip::Gossip& gossip,
                                              std::string_view name, bool stay_open) {
  auto offers = channels.Receive<channel::StreamOffer>(name, {.buffer = 0, .stay_open = stay_open});
  if (!offers.ok()) return offers.status();
  return StreamReceiver(gossip, *std::move(offers));
}

StatusOr<StreamReader> StreamReceiver::Receive(Duration timeout) const {
  StatusOr<channel::StreamOffer> offer = offers_.Receive(timeout);
  if (!offer.ok()) return offer.status();
  StatusOr<remoting::ByteStream> stream =
      gossip_->OpenStream(gossip::MemberId::FromBytes(offer->member).value_or(gossip::MemberId()),
                          ListenerName(offer->number));
  if (stream.ok()) return StreamReader(*std::move(stream), std::move(offer->head));
  if (absl::IsCancelled(stream.status())) return stream.status();
  return absl::AbortedError(
      absl::StrCat("cannot fetch a stream from its sender: ", stream.status().message()));
}

}  // namespace quern
