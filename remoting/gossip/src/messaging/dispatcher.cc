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

Dispatcher::Route Dispatcher::Admit(const Message& message, bool must_be_kept, bool* is_exceeded) {
  const absl::MutexLock lock(&mutex_);
  const bool has_handler = FindHandler(message.payload().type()) != nullptr;
  if (!has_handler && !has_inbox_) return Route::kNone;
  ByteBudget& budget = has_handler ? handler_budget_ : inbox_budget_;
  const MemberId& from = message.from().id;
  const size_t bytes = QueuedSizeOf(message);
  const bool is_counted = must_be_kept ? budget.Overdraw(from, bytes) : budget.Take(from, bytes);
  *is_exceeded = must_be_kept && budget.IsExceededBy(from);
  if (!is_counted) return Route::kFull;
  if (has_handler) return Route::kHandler;
  inbox_.push_back(message);
  return Route::kInbox;
}

bool Dispatcher::HasRoomFor(const MemberId& sender, std::string_view type) const {
  const absl::MutexLock lock(&mutex_);
  return (FindHandler(type) != nullptr ? handler_budget_ : inbox_budget_).HasRoomFor(sender);
}

bool Dispatcher::IsDrained() const {
  const absl::MutexLock lock(&mutex_);
  return handler_budget_.empty();
}

bool Dispatcher::Dispatch(Message message, bool must_be_kept) {
  bool is_exceeded = false;
  if (message.payload().type().starts_with(kServicePrefix)) {
    RunService(message);
    return false;
  }
  switch (Admit(message, must_be_kept, &is_exceeded)) {
    case Route::kHandler:
      bridge_->handlers().Post([this, message = std::move(message)] { RunHandler(message); });
      break;
    case Route::kInbox:
      inbox_changed_.NotifyAll();
      break;
    case Route::kNone:
      RefuseUnhandled(message);
      break;
    case Route::kFull:
      bridge_->Report("queue_full",
                      "messages are dropped: handle them faster, or send them reliably",
                      Describe(message));
      message.Fail(absl::ResourceExhaustedError("the recipient's queue is full")).IgnoreError();
  }
  return is_exceeded;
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
