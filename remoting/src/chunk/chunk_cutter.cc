#include "chunk/chunk_cutter.h"

#include <utility>

namespace quern::remoting {

uint64_t ChunkCutter::Add(std::string body) {
  bodies_[++last_added_].bytes = std::move(body);
  return last_added_;
}

void ChunkCutter::BeginMore() {
  for (auto next = bodies_.upper_bound(last_begun_); next != bodies_.end(); ++next) {
    const size_t bytes = next->second.bytes.size();
    if (turns_.size() >= limits::kTransfersInterleaved) return;
    if (bytes_begun_ + bytes > limits::kTransferBytesMax) return;
    bytes_begun_ += bytes;
    last_begun_ = next->first;
    turns_.Push(next->first);
  }
}

std::optional<Chunk> ChunkCutter::Next() {
  for (BeginMore(); !turns_.empty(); BeginMore()) {
    // After a restart, a body may still arrive by the chunks that were sent before.
    const auto found = bodies_.find(turns_.Pop());
    if (found == bodies_.end() || found->second.arrived) continue;
    Body& body = found->second;
    const Chunk chunk{.transfer = found->first,
                      .total_bytes = body.bytes.size(),
                      .offset = body.sent,
                      .data = std::string_view(body.bytes).substr(body.sent, limits::kChunkBytes)};
    body.sent += chunk.data.size();
    if (body.sent < body.bytes.size()) turns_.Push(chunk.transfer);
    return chunk;
  }
  return std::nullopt;
}

void ChunkCutter::Restart() {
  turns_ = {};
  for (auto& [transfer, body] : bodies_) {
    body.sent = 0;
    if (transfer <= last_begun_) turns_.Push(transfer);
  }
}

bool ChunkCutter::OnArrived(uint64_t transfer) {
  const auto found = bodies_.find(transfer);
  return found != bodies_.end() && !std::exchange(found->second.arrived, true);
}

std::string ChunkCutter::Remove(uint64_t transfer) {
  std::string body = std::move(bodies_.at(transfer).bytes);
  bodies_.erase(transfer);
  if (transfer <= last_begun_) bytes_begun_ -= body.size();
  return body;
}

}  // namespace quern::remoting
