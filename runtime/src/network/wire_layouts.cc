#include "network/wire_layouts.h"

#include <utility>

#include "codec/wire_input.h"

namespace quern::internal {
namespace {

std::string_view LayoutToDeclare(const WireForm& form) {
  if (!form.has_layout || form.schema->count == 0) return {};
  return OwnLayout::Of(*form.schema).bytes();
}

// A reply that is a protobuf message can declare no sort, because an earlier Quern with a struct for it would refuse
// that as a layout. So the length in front of the declaration gets a needless last byte, which is zero.
void MarkProtobufReply(size_t length_bytes, std::string& layouts) {
  layouts[length_bytes - 1] |= '\x80';
  layouts.insert(length_bytes, 1, '\0');
}

bool MarksProtobufReply(std::string_view length) { return length.size() > 1 && length.back() == 0; }

}  // namespace

const std::string& LayoutsOf(const WireEntry& entry) {
  return MadeOnce<std::string>(*entry.layouts, [&] {
    std::string layouts;
    std::string message(LayoutToDeclare(entry.message_form));
    std::string reply(LayoutToDeclare(entry.reply_form));
    // The name of a bare message tells all but its sign.
    if (const WireSort sort = SortOfMessage(entry); sort >= WireSort::kInteger)
      message = SortInPlaceOfLayout(sort);
    if (const WireSort sort = SortOfReply(entry); sort >= WireSort::kString)
      reply = SortInPlaceOfLayout(sort);
    const bool is_protobuf = entry.reply_form.kind == WireForm::Kind::kProtobuf;
    if (!message.empty() || !reply.empty() || is_protobuf) AppendBody(message, &layouts);
    if (is_protobuf) MarkProtobufReply(layouts.size() - message.size(), layouts);
    return layouts.append(reply);
  });
}

StatusOr<PeerLayouts> PeerLayouts::Read(const WireEntry& entry, std::string_view declared) {
  WireInput rest(declared);
  WireInput first;
  if (!declared.empty() && !rest.Body(&first))
    return absl::DataLossError("the declared layouts are malformed");
  const auto differs = [](const WireForm& form, std::string_view other) {
    return form.has_layout && SortDeclaredBy(other) == WireSort::kStruct &&
           other != LayoutToDeclare(form);
  };
  StatusOr<TranslationPtr> message = TranslationPtr();
  StatusOr<TranslationPtr> reply = TranslationPtr();
  if (differs(entry.message_form, first.rest())) {
    message = OwnLayout::Of(*entry.message_form.schema).From(first.rest());
  }
  if (differs(entry.reply_form, rest.rest())) {
    reply = OwnLayout::Of(*entry.reply_form.schema).To(rest.rest());
  }
  if (!message.ok()) return message.status();
  if (!reply.ok()) return reply.status();
  const bool is_protobuf = MarksProtobufReply(
      declared.substr(0, declared.size() - first.rest().size() - rest.rest().size()));
  return PeerLayouts{first.rest(), *std::move(message), *std::move(reply),
                     SortDeclaredBy(first.rest()),
                     is_protobuf ? WireSort::kStruct : SortDeclaredBy(rest.rest())};
}

}  // namespace quern::internal
