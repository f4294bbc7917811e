#include "stream/socket_link.h"

#include <algorithm>
#include <array>
#include <utility>

#include <absl/strings/str_split.h>

#include "quern/remoting/stream_options.h"
#include "quern/support/little_endian.h"

namespace quern::remoting {
namespace {

constexpr std::string_view kGreeting = "QUERN-STREAM/1";
constexpr size_t kGreetingBytesMax = 255;
constexpr size_t kPlainLengthAt = 4;
constexpr size_t kCompressorAt = 8;
constexpr size_t kHeadBytes = 9;
constexpr size_t kBodyBytesMax = limits::kStreamDataBytesMax + 1;
constexpr size_t kCompressAboveBytes = 1024;

Status Malformed() { return absl::DataLossError("the peer has sent a malformed frame"); }

}  // namespace

SocketLink::SocketLink(Compressors compressors) : compressors_(std::move(compressors)) {}

SocketLink::~SocketLink() {
  if (socket_ != nullptr) socket_->Close();
}

void SocketLink::Start(std::unique_ptr<Stream> socket) {
  socket_ = std::move(socket);
  std::string greeting(kGreeting);
  for (const auto& compressor : compressors_) greeting.append(" ").append(compressor->name());
  socket_->Write(greeting + "\n");
}

void SocketLink::Send(std::span<const std::string_view> parts, Compress compress) {
  sending_.clear();
  for (const std::string_view part : parts) sending_.append(part);
  size_t packed = 0;
  if (compress == Compress::kYes && shared_ != nullptr && sending_.size() > kCompressAboveBytes) {
    packed_.resize(sending_.size() - 1);
    packed = shared_->Compress(sending_, packed_);
  }
  const std::string_view body = packed > 0 ? std::string_view(packed_.data(), packed) : sending_;
  std::string head;
  support::AppendLittle(static_cast<uint32_t>(body.size()), head);
  support::AppendLittle(static_cast<uint32_t>(sending_.size()), head);
  head.push_back(packed > 0 ? shared_position_ : '\0');
  socket_->WriteGathered(std::array<std::string_view, 2>{head, body});
}

void SocketLink::OnBytes(std::string_view bytes) {
  if (events_ == nullptr) return;
  std::string_view rest = received_.append(bytes);
  if (Status valid = greeted_ ? Status() : ReadGreeting(rest); !valid.ok()) return End(valid);
  bool alive = true;
  const auto confirm_alive = lifetime_.Guard([&alive] { alive = true; });
  while (greeted_) {
    const StatusOr<std::string_view> body = ReadFrame(rest);
    if (!body.ok()) return End(body.status());
    if (body->empty()) break;
    alive = false;
    const CloseReason reason = events_->OnFrame(*body);  // may destroy this link
    confirm_alive();
    if (!alive) return;
    if (reason != CloseReason::kNone) return End(Malformed());
  }
  received_.erase(0, received_.size() - rest.size());
}

Status SocketLink::ReadGreeting(std::string_view& rest) {
  const Status foreign =
      absl::DataLossError("the other end of the socket is not wrapped as a stream");
  const size_t length = std::min(rest.find('\n'), rest.size());
  if (length > kGreetingBytesMax || !kGreeting.starts_with(rest.substr(0, kGreeting.size())))
    return foreign;
  if (length == rest.size()) return absl::OkStatus();
  const std::vector<std::string> words = absl::StrSplit(std::string(rest.substr(0, length)), ' ');
  if (words.front() != kGreeting) return foreign;
  for (size_t position = 1; position < words.size() && shared_ == nullptr; ++position) {
    const auto own = std::ranges::find(compressors_, words[position], &Compressor::name);
    if (own == compressors_.end()) continue;
    shared_ = own->get();
    shared_position_ = static_cast<char>(position);
  }
  rest.remove_prefix(length + 1);
  greeted_ = true;
  return absl::OkStatus();
}

StatusOr<std::string_view> SocketLink::ReadFrame(std::string_view& rest) {
  if (rest.size() < kHeadBytes) return std::string_view();
  const size_t length = support::LoadLittle<uint32_t>(rest.data());
  const size_t plain = support::LoadLittle<uint32_t>(&rest[kPlainLengthAt]);
  const size_t position = static_cast<unsigned char>(rest[kCompressorAt]);
  if (length == 0 || length > plain || plain > kBodyBytesMax || position > compressors_.size())
    return Malformed();
  if (rest.size() < kHeadBytes + length) return std::string_view();
  const std::string_view body = rest.substr(kHeadBytes, length);
  rest.remove_prefix(kHeadBytes + length);
  if (position == 0) return body;
  unpacked_.resize(plain);
  if (Status read = compressors_[position - 1]->Decompress(body, unpacked_); !read.ok())
    return read;
  return std::string_view(unpacked_);
}

void SocketLink::OnWritable() {
  if (events_ != nullptr) events_->OnWritable();
}

void SocketLink::OnEnd(StreamEnd end) {
  End(absl::UnavailableError(end == StreamEnd::kFin ? "the peer has closed the socket"
                                                    : "the socket was reset or has timed out"));
}

void SocketLink::End(const Status& why) {
  if (LinkEvents* const events = std::exchange(events_, nullptr)) events->OnEnd(why);
}

}  // namespace quern::remoting
