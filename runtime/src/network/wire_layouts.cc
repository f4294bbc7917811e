#include "network/wire_layouts.h"

#include <utility>

#include "codec/wire_input.h"

namespace quern::internal {
namespace {

std::string_view LayoutToDeclare(const WireForm& form) {
  if (!form.has_layout || form.schema->count == 0) return {};
  return OwnLayout::Of(*form.schema).bytes();
}

}  // namespace

const std::string& LayoutsOf(const WireEntry& entry) {
  return MadeOnce<std::string>(*entry.layouts, [&] {
    std::string layouts;
    const std::string_view message = LayoutToDeclare(entry.message_form);
    const std::string_view reply = LayoutToDeclare(entry.reply_form);
    if (!message.empty() || !reply.empty()) AppendBody(message, &layouts);
    return layouts.append(reply);
  });
}

StatusOr<PeerLayouts> PeerLayouts::Read(const WireEntry& entry, std::string_view declared) {
  WireInput rest(declared);
  WireInput first;
  if (!declared.empty() && !rest.Body(&first))
    return absl::DataLossError("the declared layouts are malformed");
  const auto differs = [](const WireForm& form, std::string_view other) {
    return form.has_layout && !other.empty() && other != LayoutToDeclare(form);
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
  return PeerLayouts{first.rest(), *std::move(message), *std::move(reply)};
}

}  // namespace quern::internal
