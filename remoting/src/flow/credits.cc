#include "flow/credits.h"

#include <algorithm>
#include <array>

#include "frame/fields.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {
namespace {

using WireCredits = wire::v1::Credits;
using wire::v1::Handled;

constexpr size_t kAmountsPerAppend = 32;

void Write(std::span<const FlowAmount> amounts, FrameWriter& writer) {
  // GCC cannot see that Message() needs less than 128 bytes here.
  std::array<char, kAmountsPerAppend * 4 * kFieldBytesMax + 256> memory;
  FieldWriter out(memory.data());
  for (const FlowAmount& amount : amounts) {
    out.Message(WireCredits::kHandledFieldNumber, [&] {
      out.Fixed64(Handled::kFlowFieldNumber, amount.flow);
      out.Varint(Handled::kMessagesFieldNumber, amount.messages);
      out.Varint(Handled::kBytesFieldNumber, amount.bytes);
    });
  }
  writer.Append(out.written());
}

bool ReadAmount(std::string_view bytes, FlowAmount* out) {
  constexpr uint8_t kFlow = Fixed64Tag(Handled::kFlowFieldNumber);
  constexpr uint8_t kMessages = VarintTag(Handled::kMessagesFieldNumber);
  constexpr uint8_t kBytes = VarintTag(Handled::kBytesFieldNumber);
  FieldReader in(bytes);
  return in.ReadAll<kFlow, kMessages, kBytes>([&](uint64_t tag) {
    if (tag == kFlow) out->flow = in.number();
    if (tag == kMessages) out->messages = in.number();
    if (tag == kBytes) out->bytes = in.number();
    return true;
  });
}

}  // namespace

[[gnu::flatten]] void WriteCredits(const Credits& credits, FrameWriter& writer) {
  std::array<char, 2 * kFieldBytesMax> memory;
  FieldWriter head(memory.data());
  head.Varint(WireCredits::kReceivedFieldNumber, credits.received);
  head.Varint(WireCredits::kWindowBytesFieldNumber, credits.window_bytes);
  std::span<const FlowAmount> left = credits.handled;
  do {
    const size_t count = std::min<size_t>(left.size(), limits::kReportMessagesMax);
    writer.Begin(FrameType::kCredits, /*compress=*/false);
    writer.Append(head.written());
    for (size_t at = 0; at < count; at += kAmountsPerAppend)
      Write(left.subspan(at, std::min(kAmountsPerAppend, count - at)), writer);
    left = left.subspan(count);
  } while (!left.empty());
}

[[gnu::flatten]] bool ReadCredits(std::string_view body, Credits* out) {
  out->received = out->window_bytes = 0;
  out->handled.clear();
  FieldReader in(body);
  while (in.Next()) {
    if (in.tag() == VarintTag(WireCredits::kReceivedFieldNumber)) out->received = in.number();
    if (in.tag() == VarintTag(WireCredits::kWindowBytesFieldNumber))
      out->window_bytes = in.number();
    if (in.tag() != BytesTag(WireCredits::kHandledFieldNumber)) continue;
    if (out->handled.size() == limits::kReportMessagesMax) return false;
    if (!ReadAmount(in.bytes(), &out->handled.emplace_back())) return false;
  }
  return in.ok();
}

}  // namespace quern::remoting
