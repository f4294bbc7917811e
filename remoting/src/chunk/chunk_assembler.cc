#include "chunk/chunk_assembler.h"

#include <algorithm>
#include <utility>

namespace quern::remoting {
namespace {

// A small body counts as a whole chunk, which bounds the number of bodies.
uint64_t Weight(uint64_t bytes) { return std::max<uint64_t>(bytes, limits::kChunkBytes); }

}  // namespace

ChunkAssembler::Result ChunkAssembler::Add(const Chunk& chunk) {
  if (chunk.data.empty() || chunk.data.size() > limits::kChunkBytes ||
      chunk.total_bytes > limits::kLargeBytesMax || chunk.offset > chunk.total_bytes ||
      chunk.data.size() > chunk.total_bytes - chunk.offset || chunk.transfer > last_transfer_ + 1) {
    return Result::kMalformed;
  }
  if (chunk.transfer > last_transfer_) {
    if (Weight(chunk.total_bytes) > bytes_free_) return Result::kTooMuch;
    bytes_free_ -= Weight(chunk.total_bytes);
    Body& body = bodies_[++last_transfer_];
    body.total_bytes = chunk.total_bytes;
    body.bytes.reserve(body.total_bytes);  // only addresses, until the bytes arrive
  }
  const auto found = bodies_.find(chunk.transfer);
  if (found == bodies_.end()) return Result::kIncomplete;
  Body& body = found->second;
  if (chunk.total_bytes != body.total_bytes || chunk.offset > body.bytes.size()) {
    return Result::kMalformed;
  }
  if (chunk.offset < body.bytes.size()) return Result::kIncomplete;
  body.bytes.append(chunk.data);
  return body.bytes.size() == body.total_bytes ? Result::kComplete : Result::kIncomplete;
}

std::optional<std::string> ChunkAssembler::Take(uint64_t transfer) {
  const auto found = bodies_.find(transfer);
  if (found == bodies_.end() || found->second.bytes.size() < found->second.total_bytes) {
    return std::nullopt;
  }
  bytes_free_ += Weight(found->second.total_bytes);
  return std::move(bodies_.extract(found).mapped().bytes);
}

}  // namespace quern::remoting
