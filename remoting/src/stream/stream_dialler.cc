#include "stream/stream_dialler.h"

#include <algorithm>
#include <utility>

namespace quern::remoting {

StreamDialler::StreamDialler(DialLink dial, Executor& executor, const Clock& clock)
    : dial_(std::move(dial)), executor_(executor), pool_(clock) {}

StreamDialler::~StreamDialler() {
  while (!streams_.empty()) {
    if (streams_.front().link == nullptr) streams_.front().pipe->Fail(NodeIsDown());
    Erase(streams_.begin());
  }
}

void StreamDialler::Open(const PeerAddress& peer, const std::string& name,
                         std::shared_ptr<StreamPipe> pipe) {
  if (streams_.size() >= limits::kStreamsMax) {
    return pipe->Fail(absl::ResourceExhaustedError(
        "this node has opened " + std::to_string(limits::kStreamsMax) + " streams; close some"));
  }
  const auto entry =
      streams_.insert(streams_.begin(), {peer, name, std::move(pipe), pool_.Take(peer)});
  if (entry->link == nullptr) return Dial(entry);
  entry->link->Open(entry->pipe, name);
  const Duration patience =
      std::min(limits::kPooledLinkSilenceMax, entry->pipe->options().open_timeout / 2);
  entry->silence = executor_.PostAfter(patience, [this, entry] { RedialIfUnanswered(entry); });
}

void StreamDialler::Dial(Entry entry) {
  dial_(entry->peer, lifetime_.Guard([this, entry](StatusOr<std::unique_ptr<Link>> link) {
    OnDialled(entry, std::move(link));
  }));
}

void StreamDialler::OnDialled(Entry entry, StatusOr<std::unique_ptr<Link>> link) {
  if (!link.ok()) {
    entry->pipe->Fail(link.status());
    return Erase(entry);
  }
  entry->link =
      std::make_unique<StreamLink>(*std::move(link), executor_, static_cast<Owner&>(*this));
  if (entry->pipe->closed()) return OnIdle(*entry->link);  // the opener has given up
  entry->link->Open(entry->pipe, entry->name);
}

bool StreamDialler::RedialIfUnanswered(Entry entry) {
  if (entry->silence == 0 || !entry->link->WithdrawOpen()) return false;
  executor_.Cancel(std::exchange(entry->silence, 0));
  entry->link.reset();
  Dial(entry);
  return true;
}

void StreamDialler::OnIdle(StreamLink& link) {
  const auto entry = Find(link);
  if (entry == streams_.end()) return;
  pool_.Put(entry->peer, std::move(entry->link));
  Erase(entry);
}

void StreamDialler::OnLost(StreamLink& link) {
  const auto entry = Find(link);
  if (entry == streams_.end()) return pool_.Remove(&link);
  if (!RedialIfUnanswered(entry)) Erase(entry);
}

StreamDialler::Entry StreamDialler::Find(const StreamLink& link) {
  return std::ranges::find_if(streams_,
                              [&](const Outgoing& one) { return one.link.get() == &link; });
}

void StreamDialler::Erase(Entry entry) {
  if (entry->silence != 0) executor_.Cancel(entry->silence);
  streams_.erase(entry);
}

}  // namespace quern::remoting
