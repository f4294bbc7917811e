#include "compression_fuzz.h"

#include <memory>
#include <string>
#include <vector>

#include "frame/frame_compression.h"
#include "quern/runtime/check.h"
#include "script.h"

namespace quern::remoting {
namespace {

// Returns a frame that repeats a text of the script.
std::string PlainFrame(Script& script) {
  const std::string_view text = script.Bytes(script.Byte());
  std::string frame;
  const size_t begin = BeginFrame(&frame);
  for (int i = script.OneOf({1, 8, 300}); i > 0; --i) frame.append(text);
  EndFrame(begin, FrameType::kUserBatch, kUserLane, &frame);
  return frame;
}

// Changes, inserts or removes bytes behind the header, and corrects the length in it.
void Damage(Script& script, std::string* frame) {
  while (!script.empty() && frame->size() > kFrameHeaderBytes) {
    const size_t at = kFrameHeaderBytes + script.Byte() % (frame->size() - kFrameHeaderBytes);
    const uint8_t how = script.Byte();
    frame->replace(at, how % 16, script.Bytes(how / 16));
  }
  FrameHeader header = ReadFrameHeader(*frame);
  header.bytes = static_cast<uint32_t>(frame->size());
  WriteFrameHeader(header, frame->data());
}

std::string RestoreInPieces(FrameFilter& filter, std::string_view bytes, size_t piece) {
  std::string out;
  while (!bytes.empty()) {
    const size_t consumed = filter.Incoming(bytes.substr(0, piece), &out);
    QUERN_CHECK(consumed > 0 && consumed <= piece);
    bytes.remove_prefix(consumed);
  }
  return out;
}

}  // namespace

bool FuzzCompression(std::string_view bytes) {
  // Kept between runs as in a node, so that a damaged frame can spoil the contexts for the next.
  static const auto compressors = std::make_shared<Compressors>(BuiltInCompressors());
  const std::vector<std::string> names = compressors->names();
  if (names.empty()) return false;
  Script script(bytes);
  const Compressors::Choice choice =
      *compressors->Choose(names[script.Byte() % names.size()], names);
  const size_t piece = 1 + script.Byte();
  const std::string plain = PlainFrame(script);
  FrameFilter filter(compressors);
  filter.Start(choice);

  std::string frame;
  compressors->Pack(choice, ReadFrameHeader(plain), plain.substr(kFrameHeaderBytes), &frame);
  QUERN_CHECK(frame.size() <= plain.size());
  QUERN_CHECK(RestoreInPieces(filter, frame, piece) == plain);
  if (ReadFrameHeader(frame).flags != kFlagCompressed) return false;

  Damage(script, &frame);
  const std::string_view body = std::string_view(frame).substr(kFrameHeaderBytes);
  std::string original;
  const bool accepted = compressors->Unpack(body, &original);
  QUERN_CHECK(original.size() == (accepted ? Compressors::DeclaredBytes(body) : 0));
  const std::string restored = RestoreInPieces(filter, frame, piece);
  QUERN_CHECK(accepted ? restored.substr(kFrameHeaderBytes) == original : restored == frame);
  return accepted;
}

}  // namespace quern::remoting
