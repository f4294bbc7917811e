#include "stream/listener_table.h"

#include <utility>

#include "quern/runtime/internal/cause.h"

namespace quern::remoting {
namespace {

Status NoListener() { return absl::NotFoundError("that node has no listener of this name"); }

std::string Listening(const std::string& name, const char* problem) {
  return "listen for streams \"" + name + "\": " + problem;
}

}  // namespace

StreamBacklog::StreamBacklog(std::shared_ptr<StreamContext> context, std::string name,
                             StreamOptions options)
    : context_(std::move(context)), name_(std::move(name)), options_(options) {}

StatusOr<std::shared_ptr<StreamPipe>> StreamBacklog::Admit(const StreamRequest& request,
                                                           const StreamEnds& ends) {
  StreamOptions options = options_;
  if (!options.compress.has_value()) options.compress = request.compress;
  auto pipe =
      std::make_shared<StreamPipe>(context_, "stream \"" + name_ + "\" from " + ends.peer, options);
  pipe->OnOpened(ends, request.window);
  {
    const ShortLock::Holder lock(lock_);
    if (closed_) return NoListener();
    if (pipes_.size() >= limits::kStreamBacklogMax) {
      return absl::ResourceExhaustedError("the listener's backlog is full; try again later");
    }
    pipes_.Push(pipe);
  }
  WakeIfAcceptable();
  return pipe;
}

StatusOr<ByteStream> StreamBacklog::Accept(Duration timeout) {
  const Time deadline = TimeAfter(context_->clock->Now(), timeout);
  const void* const key = &deadline;
  const auto arm = [&](StreamContext::Wake wake) { WhenAcceptable(key, std::move(wake)); };
  for (;;) {
    if (auto stream = TryAccept()) return *std::move(stream);
    if (context_->HasPassed(deadline))
      return absl::DeadlineExceededError(Listening(name_, "none has come in time"));
    const bool cancelled = !context_->wait(context_->TimeLeft(deadline), arm);
    WhenAcceptable(key, nullptr);
    if (cancelled) {
      return WithReason(absl::CancelledError(Listening(name_, "the caller is stopping")),
                        Reason::kCancelled);
    }
  }
}

std::optional<StatusOr<ByteStream>> StreamBacklog::TryAccept() {
  const ShortLock::Holder lock(lock_);
  if (closed_) return absl::CancelledError(Listening(name_, "the listener is closed"));
  if (pipes_.empty()) return std::nullopt;
  return ByteStream(pipes_.Pop());
}

void StreamBacklog::WhenAcceptable(const void* key, StreamContext::Wake wake) {
  {
    const ShortLock::Holder lock(lock_);
    waiting_[key].swap(wake);
    if (!waiting_[key]) waiting_.erase(key);
  }
  WakeIfAcceptable();
}

void StreamBacklog::Close() {
  Fifo<std::shared_ptr<StreamPipe>> pipes;
  {
    const ShortLock::Holder lock(lock_);
    closed_ = true;
    std::swap(pipes, pipes_);
  }
  for (const auto& pipe : pipes) pipe->Close(absl::AbortedError("the listener was closed"));
  WakeIfAcceptable();
}

bool StreamBacklog::closed() const {
  const ShortLock::Holder lock(lock_);
  return closed_;
}

void StreamBacklog::WakeIfAcceptable() {
  std::map<const void*, StreamContext::Wake> due;
  {
    const ShortLock::Holder lock(lock_);
    if (closed_ || !pipes_.empty()) due.swap(waiting_);
  }
  for (const auto& [key, wake] : due) wake();
}

Status ListenerTable::Add(const std::string& name, std::shared_ptr<StreamBacklog> backlog) {
  const ShortLock::Holder lock(lock_);
  if (closed_) return quern::internal::StopError(Listening(name, "this node has stopped"));
  std::erase_if(backlogs_, [](const auto& entry) { return entry.second->closed(); });
  if (backlogs_.try_emplace(name, std::move(backlog)).second) return absl::OkStatus();
  return absl::AlreadyExistsError(Listening(name, "another listener has this name"));
}

StatusOr<std::shared_ptr<StreamPipe>> ListenerTable::Admit(const StreamRequest& request,
                                                           const StreamEnds& ends) {
  std::shared_ptr<StreamBacklog> backlog;
  {
    const ShortLock::Holder lock(lock_);
    const auto found = backlogs_.find(request.name);
    if (found == backlogs_.end()) return NoListener();
    backlog = found->second;
  }
  return backlog->Admit(request, ends);
}

void ListenerTable::Close() {
  Backlogs backlogs;
  {
    const ShortLock::Holder lock(lock_);
    closed_ = true;
    backlogs.swap(backlogs_);
  }
  for (const auto& [name, backlog] : backlogs) backlog->Close();
}

}  // namespace quern::remoting
