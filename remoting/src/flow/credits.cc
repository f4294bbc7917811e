#include "flow/credits.h"

#include <algorithm>
#include <array>

#include "frame/fields.h"
#include "quern/wire/v1/wire.pb.h"

namespace quern::remoting {
namespace {

using WireCredits = wire::v1::Credits;
using wire::v1::Handled;

void Write(const FlowAmount& amount, FrameWriter& writer) {
  std::array<char, 256> memory;  // GCC cannot see that Message() needs less than 128 here
  FieldWriter out(memory.data());
  out.Message(WireCredits::kHandledFieldNumber, [&] {
    out.Fixed64(Handled::kFlowFieldNumber, amount.flow);
    out.Varint(Handled::kMessagesFieldNumber, amount.messages);
    out.Varint(Handled::kBytesFieldNumber, amount.bytes);
  });
  writer.Append(out.written());
}

bool ReadAmount(std::string_view bytes, FlowAmount* out) {
  FieldReader in(bytes);
  while (in.Next()) {
    if (in.tag() == Fixed64Tag(Handled::kFlowFieldNumber)) out->flow = in.number();
    if (in.tag() == VarintTag(Handled::kMessagesFieldNumber)) out->messages = in.number();
    if (in.tag() == VarintTag(Handled::kBytesFieldNumber)) out->bytes = in.number();
  }
  return in.ok();
}

}  // namespace

void WriteCredits(const Credits& credits, FrameWriter& writer) {
  std::array<char, 2 * kFieldBytesMax> memory;
  FieldWriter head(memory.data());
  head.Varint(WireCredits::kReceivedFieldNumber, credits.received);
  head.Varint(WireCredits::kWindowBytesFieldNumber, credits.window_bytes);
  std::span<const FlowAmount> left = credits.handled;
  do {
    const size_t count = std::min<size_t>(left.size(), limits::kReportMessagesMax);
    writer.Begin(FrameType::kCredits, /*compress=*/false);
    writer.Append(head.written());
    for (const FlowAmount& amount : left.first(count)) Write(amount, writer);
    left = left.subspan(count);
  } while (!left.empty());
}

bool ReadCredits(std::string_view body, Credits* out) {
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
