#include "stream_fuzz.h"

#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "stream/link_pair.h"
#include "stream/stream_link.h"

namespace quern::remoting {
namespace {

class FuzzedEnd final : private Executor, private StreamLink::Owner {
 public:
  FuzzedEnd() {
    context_->clock = &SystemClock();
    context_->wait = [](Duration, const auto&) { return false; };  // a wait is cancelled at once
    LinkPair pair = NewLinkPair({}, *this);
    peer_ = std::move(pair.dialled);
    link_.emplace(std::move(pair.accepted), static_cast<Executor&>(*this),
                  static_cast<Owner&>(*this));
  }

  void Receive(std::string_view frame) {
    peer_->Send(std::array{frame}, Link::Compress::kNo);
    for (const Closure& closure : std::exchange(posted_, {})) closure();
  }

  size_t Call(unsigned char byte) {
    enum { kRead, kReceive, kWrite, kFinish, kAbort, kDestroy, kOpenStream, kPair, kCalls };
    const int call = byte % kCalls;
    if (call == kOpenStream && link_ && link_->idle()) link_->Open(NewPipe(), "name");
    if (call == kPair && link_ && link_->idle()) link_->Pair(NewPipe());
    if (call == kDestroy) stream_.reset();
    if (!stream_) return 0;
    std::string bytes(byte, 'x');
    if (call == kReceive) stream_->Receive<std::string>().IgnoreError();
    if (call == kWrite) stream_->Write(bytes).IgnoreError();
    if (call == kFinish) stream_->Finish().IgnoreError();
    if (call == kAbort) stream_->Abort(bytes);
    return call == kRead ? stream_->ReadSome(bytes).value_or(0) : 0;
  }

 private:
  void Post(Closure closure) override { posted_.push_back(std::move(closure)); }
  TimerId PostAfter(Duration, Closure) override { return 1; }  // a link has no timers
  bool Cancel(TimerId) override { return true; }

  StatusOr<std::shared_ptr<StreamPipe>> Admit(const StreamRequest& request,
                                              const StreamEnds& ends) override {
    if (request.name.empty()) return absl::NotFoundError("no listener");
    std::shared_ptr<StreamPipe> pipe = NewPipe();
    pipe->OnOpened(ends, request.window);
    return pipe;
  }
  void OnIdle(StreamLink&) override {}
  void OnLost(StreamLink&) override { link_.reset(); }

  std::shared_ptr<StreamPipe> NewPipe() {
    auto pipe = std::make_shared<StreamPipe>(context_, "fuzz", StreamOptions{.window_bytes = 128});
    stream_.emplace(pipe);
    return pipe;
  }

  const std::shared_ptr<StreamContext> context_ = std::make_shared<StreamContext>();
  std::vector<Closure> posted_;
  std::optional<ByteStream> stream_;
  std::unique_ptr<Link> peer_;
  std::optional<StreamLink> link_;
};

}  // namespace

size_t FuzzStream(std::string_view script) {
  FuzzedEnd end;
  size_t read = 0;
  while (!script.empty()) {
    const auto byte = static_cast<unsigned char>(script.front());
    script.remove_prefix(1);
    if (byte >= 128) {
      read += end.Call(byte);
    } else {
      const std::string_view frame = script.substr(0, byte);
      end.Receive(frame);
      script.remove_prefix(frame.size());
    }
  }
  return read;
}

}  // namespace quern::remoting
