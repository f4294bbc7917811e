#include "swim/metadata_fetcher.h"

#include <optional>

namespace quern::gossip {

void MetadataFetcher::Want(const MemberEntry& entry, uint64_t version, const Peer& holder,
                           View::Source source) {
  if (wishes_.size() >= limits::kMembersMax) return;
  Wish& wish = wishes_[entry.member.id];
  if (version > wish.version) wish = {version, holder, source};
  alarm_.SetIfIdle({});
}

void MetadataFetcher::FetchMore() {
  for (auto next = wishes_.begin();
       next != wishes_.end() && fetching_.size() < limits::kFetchesMax;) {
    const auto& [id, wish] = *next;
    if (fetching_.contains(id)) {
      ++next;
      continue;
    }
    const MemberEntry* entry = view_.table().Find(id);
    if (entry && entry->member.live() && entry->member.metadata.version() < wish.version) {
      Fetch(*entry, wish);
    }
    next = wishes_.erase(next);
  }
}

void MetadataFetcher::Fetch(const MemberEntry& entry, const Wish& wish) {
  fetching_.insert(entry.member.id);
  v1::SwimPacket request;
  request.mutable_fetch()->set_id(std::string(entry.member.id.view()));
  request.mutable_fetch()->set_since(entry.member.metadata.version());
  const auto on_reply = [this, id = entry.member.id, wish](const StatusOr<std::string>& bytes) {
    fetching_.erase(id);
    alarm_.SetIfIdle({});
    v1::SwimPacket reply;
    if (!bytes.ok() || !reply.ParseFromString(*bytes)) return;
    for (const v1::MemberRecord& record : reply.records()) {
      if (record.has_metadata()) view_.Apply(record, wish.holder, wish.source);
    }
  };
  context_.carrier.Call(wish.holder, Channel::kSwim, request.SerializeAsString(),
                        context_.timing.call_timeout, context_.lifetime.Guard(on_reply));
}

StatusOr<std::string> MetadataFetcher::Answer(const v1::SwimPacket::Fetch& request) const {
  const std::optional<MemberId> id = MemberId::FromBytes(request.id());
  const MemberEntry* entry = id ? view_.table().Find(*id) : nullptr;
  if (entry == nullptr) return absl::NotFoundError("there is no such member");
  v1::SwimPacket reply;
  view_.Write(*entry, reply, request.since(), limits::kMetadataBytesMax);
  return reply.SerializeAsString();
}

}  // namespace quern::gossip
