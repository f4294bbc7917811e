#include "upkeep/waiting_work.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "codec/own_layout.h"
#include "grain/grain_kinds.h"
#include "quern/runtime/internal/message_type.h"
#include "record/record.h"
#include "record/row_formats.h"

namespace quern::internal {

// The first fields of the outbox's stored structs (service/durable/src/outbox/record.h), which are read by position.
struct WaitingLane {
  struct Address {
    std::string kind;
    std::string key;
    std::string type;
  };
  struct Parcel {
    uint64_t stream = 0;
    uint64_t first = 0;
    std::vector<std::string> messages;
    uint64_t ticket = 0;
    uint64_t since = 0;
    bool parks = false;
    std::vector<uint64_t> closes;
    int64_t refused_since = 0;
    std::vector<uint32_t> signs;
  };

  Address to;
  Parcel unconfirmed;
};
struct WaitingLanes {
  uint64_t stream = 0;
  uint64_t last = 0;
  std::vector<WaitingLane> lanes;
};
struct WaitingLaneRow {
  WaitingLane lane;
  uint64_t first_row = 0;
};

namespace {

// A lane in rows has the key "lID", and its messages have the keys "mlID.ROW".
StatusOr<std::vector<WaitingLane>> WaitingLanesIn(const RecordContent& content) {
  WaitingLanes all;
  Status read = DerivedCodec<WaitingLanes>::Decode(content.outbox.value_or(""), &all);
  const auto part = content.parts.find(kOutboxPart);
  if (!read.ok()) return read;
  if (part == content.parts.end()) return std::move(all.lanes);
  const auto& rows = part->second.recent;
  for (const auto& [key, row] : rows) {
    if (!key.starts_with('l') || !row.data.has_value()) continue;
    WaitingLaneRow head;
    read.Update(DerivedCodec<WaitingLaneRow>::Decode(*row.data, &head));
    for (uint64_t number = head.first_row;; ++number) {
      const auto message = rows.find(absl::StrCat("m", key, ".", number));
      if (message == rows.end() || !message->second.data.has_value()) break;
      head.lane.unconfirmed.messages.push_back(*message->second.data);
    }
    all.lanes.push_back(std::move(head.lane));
  }
  if (!read.ok()) return read;
  return std::move(all.lanes);
}

Status CheckWaitingLane(const WaitingLane& lane, const GrainKind& receiver) {
  const std::string what =
      absl::StrCat("its outbox has a ", lane.to.type, " for the kind ", lane.to.kind);
  const WireEntry* const entry = receiver.type.wire->FindType("quern.Batch." + lane.to.type);
  if (entry == nullptr)
    return absl::NotFoundError(what + ", which has no handler for a Batch of that type");
  if (entry->message_form.read_carried == nullptr) return absl::OkStatus();
  for (const std::string& message : lane.unconfirmed.messages) {
    Status read = MessageType::Check(lane.to.type, message);
    if (!absl::IsDataLoss(read)) read = entry->message_form.read_carried(message);
    if (!read.ok()) return absl::DataLossError(absl::StrCat(what, ": ", read.message()));
  }
  return absl::OkStatus();
}

// A grain can only send the types that its receivers take, so one of the listed types must hold each number.
Status CheckSignsInLane(const WaitingLane& lane, const OutboxTypes& listed) {
  const WaitingLane::Parcel& parcel = lane.unconfirmed;
  for (size_t i = 0; i < std::min(parcel.messages.size(), parcel.signs.size()); ++i) {
    Status fits;
    for (auto [type, end] = listed.equal_range(lane.to.type); type != end; ++type) {
      fits = CheckSign(SignWithNumber(parcel.signs[i]), type->second, parcel.messages[i]);
      if (fits.ok()) break;
    }
    if (fits.ok()) continue;
    return absl::DataLossError(absl::StrCat("its outbox has a ", lane.to.type, " for the kind ",
                                            lane.to.kind, ": ", fits.message()));
  }
  return absl::OkStatus();
}

// A stored reply does not name its message, so each reply of the kind with the name of its struct may read it.
Status CheckOneStoredReply(std::string_view bytes, const WireTable& wire) {
  const DescribedValue stored = SplitLayout(bytes);
  const StatusOr<Layout> layout = Layout::Parse(stored.layout);
  if (!layout.ok()) return stored.layout.empty() ? absl::OkStatus() : layout.status();
  Status refused;
  for (size_t i = 0; i < wire.count; ++i) {
    const WireForm& form = wire.entries[i].reply_form;
    if (!form.has_layout) continue;
    const OwnLayout& own = OwnLayout::Of(*form.schema);
    if (own.bytes() == stored.layout) return absl::OkStatus();
    if (own.name() != layout->nodes.front().name) continue;
    const StatusOr<TranslationPtr> translation = own.From(stored.layout);
    std::string ignored;
    bool dropped = false;
    refused = translation.ok() ? (*translation)->Apply(stored.value, &ignored, &dropped)
                               : translation.status();
    if (refused.ok()) break;
  }
  return refused;
}

}  // namespace

Status CheckStoredMaps(const RecordContent& content, Record& record) {
  record.image().content().parts = content.parts;
  const std::vector<RecordPart*>& members = record.parts().all();
  for (const auto& [name, part] : content.parts) {
    if (!name.starts_with(kMapPartPrefix)) continue;
    const auto map = std::ranges::find(members, name, &RecordPart::name);
    if (map == members.end()) {
      return absl::FailedPreconditionError("it has entries in the StoredMap \"" +
                                           name.substr(kMapPartPrefix.size()) +
                                           "\", which its class lacks");
    }
    if (Status loaded = (*map)->Load(); !loaded.ok()) return loaded;
  }
  return absl::OkStatus();
}

Status CheckOutboxMessages(const RecordContent& content, const std::optional<OutboxTypes>& listed,
                           const GrainKinds& kinds) {
  if (!content.outbox.has_value()) return absl::OkStatus();
  if (!listed.has_value())
    return absl::FailedPreconditionError("it has an outbox, which its class lacks");
  const StatusOr<std::vector<WaitingLane>> lanes = WaitingLanesIn(content);
  if (!lanes.ok()) return lanes.status();
  for (const WaitingLane& lane : *lanes) {
    if (!listed->contains(lane.to.type)) {
      return absl::FailedPreconditionError("its outbox has a " + lane.to.type +
                                           ": list that type in its StateWithOutbox or Outbox");
    }
    if (Status fits = CheckSignsInLane(lane, *listed); !fits.ok()) return fits;
    const GrainKind* const receiver = kinds.Find(lane.to.kind);
    if (receiver == nullptr || receiver->type.wire == nullptr) continue;
    if (Status read = CheckWaitingLane(lane, *receiver); !read.ok()) return read;
  }
  return absl::OkStatus();
}

Status CheckStoredReplies(const RecordContent& content, const WireTable& wire, WallTime now) {
  for (const absl::string_view entry : absl::StrSplit(content.replies, ',')) {
    std::string data;
    ReplyHead head{};
    if (entry.size() < kReplyIdLetters ||
        !absl::WebSafeBase64Unescape(entry.substr(kReplyIdLetters), &data) ||
        data.size() < sizeof head)
      continue;
    std::memcpy(&head, data.data(), sizeof head);
    if (head.outcome != 0 || head.expires <= now.time_since_epoch().count()) continue;
    const Status read = CheckOneStoredReply(std::string_view(data).substr(sizeof head), wire);
    if (!read.ok()) return absl::DataLossError(absl::StrCat("a stored reply: ", read.message()));
  }
  return absl::OkStatus();
}

}  // namespace quern::internal
