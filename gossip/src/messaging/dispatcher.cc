#include "messaging/dispatcher.h"

#include <optional>

namespace quern::gossip {
namespace {

size_t QueuedSizeOf(const Message& message) {
  return message.payload().type().size() + message.payload().bytes().size();
}

std::string Describe(const Message& message) {
  return message.payload().type() + " from " + message.from().ToString();
}

}  // namespace

void Dispatcher::SetHandler(std::string_view type, typed::Stored handler) {
  SharedHandler other = handler ? std::make_shared<typed::Stored>(std::move(handler)) : nullptr;
  const absl::MutexLock lock(&mutex_);
  handlers_[std::string(type)].swap(other);  // the old one is destroyed after the lock
}

void Dispatcher::RemoveHandlers() {
  std::map<std::string, SharedHandler, std::less<>> removed;  // destroyed after the lock
  const absl::MutexLock lock(&mutex_);
  removed.swap(handlers_);
}

bool Dispatcher::AddService(const std::string& type, Service service) {
  const absl::MutexLock lock(&mutex_);
  return services_.emplace(type, std::move(service)).second;
}

void Dispatcher::RemoveService(const std::string& type) {
  const absl::MutexLock lock(&mutex_);
  services_.erase(type);
}

Dispatcher::SharedHandler Dispatcher::FindHandler(std::string_view type) const {
  for (const std::string_view key : {type, std::string_view()}) {
    const auto found = handlers_.find(key);
    if (found != handlers_.end() && found->second != nullptr) return found->second;
  }
  return nullptr;
}

bool Dispatcher::Accepts(std::string_view type) const {
  const absl::MutexLock lock(&mutex_);
  return has_inbox_ || type.starts_with(kServicePrefix) || FindHandler(type) != nullptr;
}

Dispatcher::Route Dispatcher::Admit(const Message& message) {
  const absl::MutexLock lock(&mutex_);
  if (FindHandler(message.payload().type()) != nullptr) {
    return handler_budget_.Take(message.from().id, QueuedSizeOf(message)) ? Route::kHandler
                                                                          : Route::kFull;
  }
  if (!has_inbox_) return Route::kNone;
  if (!inbox_budget_.Take(message.from().id, QueuedSizeOf(message))) return Route::kFull;
  inbox_.push_back(message);
  return Route::kInbox;
}

void Dispatcher::Dispatch(Message message) {
  if (message.payload().type().starts_with(kServicePrefix)) return RunService(message);
  switch (Admit(message)) {
    case Route::kHandler:
      bridge_->handlers().Post([this, message = std::move(message)] { RunHandler(message); });
      return;
    case Route::kInbox:
      return inbox_changed_.NotifyAll();
    case Route::kNone:
      return RefuseUnhandled(message);
    case Route::kFull:
      bridge_->Report("queue_full", "messages are dropped: handle them faster, or send requests",
                      Describe(message));
      message.Fail(absl::ResourceExhaustedError("the recipient's queue is full")).IgnoreError();
  }
}

void Dispatcher::RunService(const Message& message) {
  Service service;
  if (const absl::MutexLock lock(&mutex_); services_.contains(message.payload().type())) {
    service = services_.at(message.payload().type());
  }
  if (service) return service(message);
  message.Fail(absl::NotFoundError("the peer has not opened the map")).IgnoreError();
}

void Dispatcher::RunHandler(const Message& message) {
  SharedHandler handler;
  {
    const absl::MutexLock lock(&mutex_);
    handler_budget_.Release(message.from().id, QueuedSizeOf(message));
    handler = FindHandler(message.payload().type());
  }
  if (handler == nullptr) return RefuseUnhandled(message);

  std::optional<StatusOr<Payload>> answer;
  if (Status ran = bridge_->Guard([&] { answer = (*handler)(message); }); !ran.ok()) {
    return message.Fail(ran).IgnoreError();
  }
  if (!answer.has_value()) return;
  if (message.is_request()) {
    (answer->ok() ? message.Reply(**std::move(answer)) : message.Fail(answer->status()))
        .IgnoreError();
  } else if (!answer->ok()) {
    bridge_->Report("handler_failed", "a message has failed; only a request returns the error",
                    Describe(message) + ": " + answer->status().ToString());
  }
}

void Dispatcher::RefuseUnhandled(const Message& message) {
  bridge_->Report("no_handler", "a message is dropped: set a handler with On() or OnOther()",
                  Describe(message));
  message.Fail(absl::NotFoundError("the recipient has no handler for " + message.payload().type()))
      .IgnoreError();
}

StatusOr<Message> Dispatcher::Receive(Duration timeout) {
  if (!has_inbox_) return absl::FailedPreconditionError("Receive() needs GossipOptions::inbox");
  std::optional<Message> message;
  const auto ready = [&] {
    const absl::MutexLock lock(&mutex_);
    if (inbox_.empty()) return closed_;
    message = std::move(inbox_.front());
    inbox_.pop_front();
    inbox_budget_.Release(message->from().id, QueuedSizeOf(*message));
    return true;
  };
  const Time deadline = bridge_->DeadlineAfter(timeout);
  Status waited = bridge_->Await(inbox_changed_, deadline, ready, "no message has come");
  if (!waited.ok()) return waited;
  if (!message.has_value()) return absl::CancelledError(bridge_->stopped().message());
  return *std::move(message);
}

void Dispatcher::Close() {
  {
    const absl::MutexLock lock(&mutex_);
    closed_ = true;
  }
  inbox_changed_.NotifyAll();
}

}  // namespace quern::gossip
