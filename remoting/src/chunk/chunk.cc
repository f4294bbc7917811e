#include "chunk/chunk.h"

#include <array>

#include "frame/fields.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {

using Wire = wire::v1::Chunk;

void SendChunk(const Chunk& chunk, bool compress, FrameWriter& writer) {
  std::array<char, 6 * kFieldBytesMax> memory;
  FieldWriter out(memory.data());
  out.Varint(Wire::kKindFieldNumber, static_cast<uint64_t>(chunk.kind));
  out.Varint(Wire::kConnectionFieldNumber, chunk.connection);
  out.Varint(Wire::kTransferFieldNumber, chunk.transfer);
  out.Varint(Wire::kTotalBytesFieldNumber, chunk.total_bytes);
  out.Varint(Wire::kOffsetFieldNumber, chunk.offset);
  out.Length(Wire::kDataFieldNumber, chunk.data.size());
  writer.Begin(FrameType::kChunk, compress);
  writer.Append(out.written());
  writer.Flush(chunk.data);
}

std::optional<Chunk> ReadChunk(std::string_view body) {
  Chunk chunk;
  uint64_t kind = 0;
  FieldReader in(body);
  while (in.Next()) {
    if (in.tag() == VarintTag(Wire::kKindFieldNumber)) kind = in.number();
    if (in.tag() == VarintTag(Wire::kConnectionFieldNumber)) chunk.connection = in.number();
    if (in.tag() == VarintTag(Wire::kTransferFieldNumber)) chunk.transfer = in.number();
    if (in.tag() == VarintTag(Wire::kTotalBytesFieldNumber)) chunk.total_bytes = in.number();
    if (in.tag() == VarintTag(Wire::kOffsetFieldNumber)) chunk.offset = in.number();
    if (in.tag() == BytesTag(Wire::kDataFieldNumber)) chunk.data = in.bytes();
  }
  if (!in.ok() || kind > Wire::Kind_MAX) return std::nullopt;
  chunk.kind = static_cast<Chunk::Kind>(kind);
  return chunk;
}

}  // namespace quern::remoting
