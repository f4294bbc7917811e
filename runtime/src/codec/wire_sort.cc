#include "codec/wire_sort.h"

#include <array>
#include <cstddef>

#include <absl/strings/str_cat.h>

#include "quern/runtime/internal/cause.h"

namespace quern::internal {
namespace {

// Returns kInteger for all integers.
WireSort SortOfWireForm(const WireForm& form) {
  switch (form.kind) {
    case WireForm::Kind::kNothing:
      return WireSort::kNothing;
    case WireForm::Kind::kSchema:
      if (!form.has_layout) return WireSort::kAny;
      return form.schema->count == 0 ? WireSort::kNothing : WireSort::kStruct;
    case WireForm::Kind::kProtobuf:
      return WireSort::kStruct;
    case WireForm::Kind::kString:
      return WireSort::kString;
    case WireForm::Kind::kReal:
      return WireSort::kReal;
    case WireForm::Kind::kInteger:
    case WireForm::Kind::kBool:
      return WireSort::kInteger;
    default:
      return WireSort::kAny;
  }
}

// A WireForm has no width, so the reply, an unsigned integer, has to show that it keeps 64 bits.
bool ReplyKeepsAllBits(const WireEntry& entry) {
  const std::string all(sizeof(uint64_t), '\xff');
  alignas(std::max_align_t) std::array<char, 64> slot = {};
  std::string kept;
  entry.decode_reply(all, slot.data());
  entry.encode_reply(slot.data(), &kept).IgnoreError();
  entry.signature->destroy_slot(slot.data());
  return kept == all;
}

const char* WireSortText(WireSort sort) {
  static constexpr const char* kTexts[] = {
      "", "nothing", "a struct", "a string", "a floating-point number", "an integer", "a uint64_t"};
  return kTexts[static_cast<size_t>(sort)];
}

}  // namespace

WireSort SortOfMessage(const WireEntry& entry) {
  return entry.message_form.is_unsigned && entry.signature->message_bytes >= sizeof(uint64_t)
             ? WireSort::kUint64
             : SortOfWireForm(entry.message_form);
}

WireSort SortOfReply(const WireEntry& entry) {
  return entry.reply_form.is_unsigned && ReplyKeepsAllBits(entry)
             ? WireSort::kUint64
             : SortOfWireForm(entry.reply_form);
}

WireSort SortWithNumber(uint8_t number) {
  const WireSort sort{number};
  return sort <= WireSort::kUint64 ? sort : WireSort::kAny;
}

std::string SortInPlaceOfLayout(WireSort sort) { return {'\0', static_cast<char>(sort)}; }

WireSort SortDeclaredBy(std::string_view layout) {
  if (layout.empty()) return WireSort::kAny;
  return layout.size() == 2 && layout[0] == '\0' ? SortWithNumber(static_cast<uint8_t>(layout[1]))
                                                 : WireSort::kStruct;
}

// A struct reads nothing as a value without fields.
Status CheckWireSorts(WireSort written, WireSort read) {
  using enum WireSort;
  if (written == read || written == kAny || read == kAny || read == kNothing ||
      (written == kNothing && read == kStruct) || DifferInSign(written, read))
    return absl::OkStatus();
  const std::string why =
      absl::StrCat("is written as ", WireSortText(written), ", and would be read as ",
                   WireSortText(read), ". Keep its type, or give the message another name");
  return WithCause(absl::DataLossError(why), ErrorCause::kUnknownValue);
}

Status CheckWireValue(WireSort written, WireSort read, std::string_view bytes) {
  if (!DifferInSign(written, read) || !DependsOnSign(bytes)) return CheckWireSorts(written, read);
  const std::string why =
      absl::StrCat("is ", written == WireSort::kUint64 ? "above 2^63 - 1" : "negative",
                   ", and does not fit the type of the program that reads it");
  return WithCause(absl::DataLossError(why), ErrorCause::kUnknownValue);
}

}  // namespace quern::internal
