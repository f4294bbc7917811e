#include "quern/remoting/streams.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <string>
#include <utility>

#include <absl/functional/any_invocable.h>

#include "quern/runtime/check.h"
#include "quern/support/lifetime.h"
#include "stream/link_pair.h"
#include "stream/stream_acceptor.h"
#include "stream/stream_dialler.h"
#include "stream/wrapped_sockets.h"

namespace quern::remoting {
namespace {

// The clock includes the time for which the machine is suspended, but the timeout of a sleeping
// thread does not. Limiting each sleep bounds the difference.
constexpr Duration kSleepMax = std::chrono::minutes(1);

Status CheckName(std::string_view name) {
  const auto visible = [](unsigned char c) { return c > ' ' && c != 0x7F; };
  if (!name.empty() && name.size() <= limits::kStreamNameBytesMax &&
      std::ranges::all_of(name, visible))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the name of a stream needs 1 to 255 bytes, without spaces or control characters");
}

Status CheckOptions(const StreamOptions& options) {
  if (options.window_bytes < limits::kStreamWindowBytesMin ||
      options.window_bytes > limits::kStreamWindowBytesMax) {
    return absl::InvalidArgumentError("StreamOptions::window_bytes must be 1 KiB to 64 MiB");
  }
  if (options.message_bytes_max > limits::kStreamMessageBytesMax) {
    return absl::InvalidArgumentError("StreamOptions::message_bytes_max must be at most 1 GiB");
  }
  if (options.open_timeout <= Duration::zero()) {
    return absl::InvalidArgumentError("StreamOptions::open_timeout must be positive");
  }
  return absl::OkStatus();
}

StatusOr<ByteStream> AwaitOpen(const std::shared_ptr<StreamPipe>& pipe) {
  ByteStream stream(pipe);  // closes the pipe after a failure
  pipe->SetDeadline(StreamPipe::kOpened, pipe->options().open_timeout);
  if (Status opened = pipe->Await(StreamPipe::kOpened); !opened.ok()) return opened;
  return stream;
}

// The parts that exist while a Network is attached. Executor only, except for Post().
class Attached {
 public:
  Attached(const Streams::Attachment& to, ListenerTable& listeners, const Streams::Options& options)
      : to_(to),
        acceptor_(listeners, options.client_rules, to.executor),
        dialler_(std::bind_front(&Attached::Dial, this), to.executor, *options.clock),
        sockets_(to.transport, to.executor) {
    QUERN_DCHECK(to_.executor.IsCallerSerialized());
    to_.links.SetAcceptor([this](std::unique_ptr<Link> link) { acceptor_.Add(std::move(link)); });
  }
  ~Attached() { to_.links.SetAcceptor(nullptr); }

  StreamDialler& dialler() { return dialler_; }
  WrappedSockets& sockets() { return sockets_; }

  // Runs `closure` on the executor, unless this object is destroyed before.
  void Post(Executor::Closure closure) { to_.executor.Post(lifetime_.Guard(std::move(closure))); }

 private:
  void Dial(const PeerAddress& peer, Links::Dialled done) {
    const NodeIdentity& self = to_.identity;
    const bool is_self = peer.process_id == ProcessId{} ? peer.address == self.advertised_address
                                                        : peer.process_id == self.process_id;
    if (!is_self) return to_.links.Dial(peer, std::move(done));
    Post([this, done = std::move(done)] {
      LinkPair pair = NewLinkPair(to_.identity, to_.executor);
      acceptor_.Add(std::move(pair.accepted));
      done(std::move(pair.dialled));
    });
  }

  const Streams::Attachment to_;
  StreamAcceptor acceptor_;
  StreamDialler dialler_;
  WrappedSockets sockets_;
  support::Lifetime lifetime_;
};

}  // namespace

// Passes new streams from any thread to the executor. They wait here, and not in its closures, so
// that Detach() can fail them.
class Streams::Impl {
 public:
  explicit Impl(Options options) : options_(std::move(options)) {
    context_->clock = options_.clock;
    context_->wait = options_.wait;
  }
  ~Impl() {
    QUERN_CHECK(attached_ == nullptr);
    listeners_.Close();
  }

  void Attach(const Attachment& attachment) {
    const ShortLock::Holder lock(lock_);
    QUERN_CHECK(attached_ == nullptr);
    attached_ = std::make_unique<Attached>(attachment, listeners_, options_);
  }

  void Detach() {
    std::unique_ptr<Attached> attached;
    {
      const ShortLock::Holder lock(lock_);
      attached.swap(attached_);
    }
    for (const Queued& queued : TakeQueued()) queued.pipe->Fail(NodeIsDown());
  }

  std::shared_ptr<StreamPipe> Open(const PeerAddress& peer, const std::string& name,
                                   const StreamOptions& options) {
    auto pipe = std::make_shared<StreamPipe>(context_, "stream \"" + name + "\" to " + peer.address,
                                             options);
    Queue(CheckName(name),
          {pipe, [=](Attached& parts) { parts.dialler().Open(peer, name, pipe); }});
    return pipe;
  }

  std::shared_ptr<StreamPipe> Wrap(Fd fd, const StreamOptions& options) {
    auto pipe = std::make_shared<StreamPipe>(
        context_, "stream on socket " + std::to_string(fd.get()), options);
    auto begin = [pipe, fd = std::move(fd)](Attached& parts) mutable {
      parts.sockets().Wrap(std::move(fd), pipe);
    };
    Queue(absl::OkStatus(), {pipe, std::move(begin)});
    return pipe;
  }

  StatusOr<StreamListener> Listen(const std::string& name, const StreamOptions& options) {
    if (Status valid = CheckName(name); !valid.ok()) return valid;
    if (Status valid = CheckOptions(options); !valid.ok()) return valid;
    auto backlog = std::make_shared<StreamBacklog>(context_, name, options);
    if (Status added = listeners_.Add(name, backlog); !added.ok()) return added;
    return StreamListener(std::move(backlog));
  }

  void CloseListeners() { listeners_.Close(); }

 private:
  struct Queued {
    std::shared_ptr<StreamPipe> pipe;
    absl::AnyInvocable<void(Attached&)> begin;
  };

  // Queues the stream, or fails it if its arguments are not valid.
  void Queue(Status valid, Queued stream) {
    valid.Update(CheckOptions(stream.pipe->options()));
    if (!valid.ok()) return stream.pipe->Fail(valid);
    const ShortLock::Holder lock(lock_);
    if (attached_ == nullptr) return stream.pipe->Fail(NodeIsDown());
    queued_.push_back(std::move(stream));
    attached_->Post([this, parts = attached_.get()] {
      for (Queued& queued : TakeQueued()) queued.begin(*parts);
    });
  }

  std::vector<Queued> TakeQueued() {
    const ShortLock::Holder lock(lock_);
    return std::exchange(queued_, {});
  }

  const Options options_;
  const std::shared_ptr<StreamContext> context_ = std::make_shared<StreamContext>();
  ListenerTable listeners_;
  ShortLock lock_;
  std::unique_ptr<Attached> attached_ ABSL_GUARDED_BY(lock_);
  std::vector<Queued> queued_ ABSL_GUARDED_BY(lock_);
};

bool Streams::BlockThread(Duration timeout, const Arm& arm) {
  struct Signal {
    std::promise<void> promise;
    std::atomic<bool> given = false;
  };
  const auto signal = std::make_shared<Signal>();  // the function may be called after the wait
  const std::future<void> woken = signal->promise.get_future();
  arm([signal] {
    if (!signal->given.exchange(true)) signal->promise.set_value();
  });
  woken.wait_for(std::min(timeout, kSleepMax));
  return true;
}

Streams::Streams(Options options) : impl_(std::make_unique<Impl>(std::move(options))) {}
Streams::~Streams() = default;

void Streams::Attach(const Attachment& attachment) { impl_->Attach(attachment); }
void Streams::Detach() { impl_->Detach(); }
void Streams::CloseListeners() { impl_->CloseListeners(); }

StatusOr<ByteStream> Streams::Open(const PeerAddress& peer, std::string_view name,
                                   const StreamOptions& options) {
  return AwaitOpen(impl_->Open(peer, std::string(name), options));
}

ByteStream Streams::StartOpen(const PeerAddress& peer, std::string_view name,
                              const StreamOptions& options) {
  return ByteStream(impl_->Open(peer, std::string(name), options));
}

StatusOr<StreamListener> Streams::Listen(std::string_view name, const StreamOptions& options) {
  return impl_->Listen(std::string(name), options);
}

StatusOr<ByteStream> Streams::WrapSocket(int socket, const StreamOptions& options) {
  return AwaitOpen(impl_->Wrap(Fd(socket), options));
}

}  // namespace quern::remoting
