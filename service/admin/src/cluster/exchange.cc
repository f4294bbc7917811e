#include "cluster/exchange.h"

#include <array>
#include <utility>

namespace quern::admin {

Exchange::Exchange(remoting::ByteStream stream, std::string request,
                   std::shared_ptr<cluster::WakeEvent> progress)
    : stream_(std::move(stream)),
      progress_(std::move(progress)),
      arrived_at_(std::make_shared<std::atomic<Time>>(SystemClock().Now())),
      unsent_(std::move(request)) {}

Status Exchange::Write() {
  while (!unsent_->empty()) {
    const std::optional<StatusOr<size_t>> written = stream_.TryWrite(*unsent_);
    if (!written.has_value()) {
      stream_.WhenWritable([progress = progress_] { progress->Signal(); });
      return absl::OkStatus();
    }
    if (!written->ok()) return written->status();
    unsent_->erase(0, **written);
  }
  unsent_.reset();
  stream_.CloseWrite();
  return absl::OkStatus();
}

std::optional<StatusOr<std::string>> Exchange::Continue() {
  constexpr size_t kMessageBytesMax = 4 << 20;
  if (Status written = unsent_.has_value() ? Write() : absl::OkStatus(); !written.ok())
    return written;
  std::array<char, 16 << 10> buffer;
  while (const std::optional<StatusOr<size_t>> read = stream_.TryRead(buffer)) {
    if (!read->ok()) return read->status();
    if (**read == 0) return std::move(received_);
    received_.append(buffer.data(), **read);
    if (received_.size() > kMessageBytesMax)
      return absl::ResourceExhaustedError("its message exceeds 4 MiB");
  }
  stream_.WhenReadable([progress = progress_, arrived_at = arrived_at_] {
    *arrived_at = SystemClock().Now();
    progress->Signal();
  });
  return std::nullopt;
}

}  // namespace quern::admin
