#include "quern/remoting/network.h"

#include <atomic>
#include <memory>
#include <utility>

#include "network/network_impl.h"
#include "network/outbox.h"

namespace quern::remoting {

Replier& Replier::operator=(Replier other) noexcept {
  std::swap(outbox_, other.outbox_);
  std::swap(channel_, other.channel_);
  std::swap(request_id_, other.request_id_);
  return *this;
}

void Replier::Send(UserReply& reply) && {
  const std::shared_ptr<Outbox> outbox = std::move(outbox_);
  if (outbox != nullptr) outbox->Reply(channel_, request_id_, reply);
}

[[gnu::noinline]] void Replier::Abort() {
  UserReply reply{.status = absl::AbortedError("the receiver dropped the request without a reply")};
  std::move(*this).Send(reply);
}

void NetworkHandler::OnBorrowedMessage(const NodeIdentity& from, UserMessage& message, Credit,
                                       Replier replier) {
  if (!replier) return OnUserMessage(from, std::move(message), nullptr);
  struct Once {
    Replier replier;
    std::atomic<bool> used = false;  // selects one of two threads that answer at the same time
  };
  auto once = std::make_shared<Once>();  // shared by the copies of the function
  once->replier = std::move(replier);
  OnUserMessage(from, std::move(message), [once = std::move(once)](UserReply reply) {
    if (!once->used.exchange(true)) std::move(once->replier).Send(reply);
  });
}

StatusOr<std::unique_ptr<Network>> Network::Start(Options options, Transport& transport,
                                                  Executor& executor, Clock& clock, Random& random,
                                                  NetworkHandler* handler) {
  if (Status status = options.wire.Validate(); !status.ok()) return status;
  auto network =
      std::make_unique<NetworkImpl>(options, transport, executor, clock, random, handler);
  if (options.security.on()) {
    if (Status status = network->Secure(options); !status.ok()) return status;
  }
  if (Status status = network->Listen(options.listen_address); !status.ok()) return status;
  return network;
}

TellResult Network::TellBorrowed(const PeerAddress& peer, UserMessage& message) {
  return Tell(peer, message);
}

void Network::AskBorrowed(const PeerAddress& peer, UserMessage& message, OnReply done) {
  // Shared, because a std::function has to be copyable.
  Ask(peer, message,
      [done = std::make_shared<OnReply>(std::move(done))](UserReply reply) { (*done)(reply); });
}

}  // namespace quern::remoting
