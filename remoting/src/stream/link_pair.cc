#include "stream/link_pair.h"

#include <string>
#include <utility>

namespace quern::remoting {
namespace {

class PairedLink final : public Link {
 public:
  // The receiver of one link's events; null after its end. Posted closures share it.
  using Slot = std::shared_ptr<LinkEvents*>;

  PairedLink(NodeIdentity self, Executor& executor, Slot own, Slot other)
      : self_(std::move(self)),
        executor_(executor),
        own_(std::move(own)),
        other_(std::move(other)) {}
  ~PairedLink() override {
    *own_ = nullptr;
    executor_.Post([other = other_] { End(other); });
  }

  void SetEvents(LinkEvents* events) override { *own_ = events; }

  void Send(std::span<const std::string_view> parts, Compress) override {
    std::string body;
    for (const std::string_view part : parts) body.append(part);
    executor_.Post([other = other_, body = std::move(body)] {
      if (*other != nullptr && (*other)->OnFrame(body) != CloseReason::kNone) End(other);
    });
  }

  size_t unsent_bytes() const override { return 0; }
  const NodeIdentity& peer() const override { return self_; }
  std::string peer_address() const override { return self_.advertised_address; }
  std::string local_address() const override { return self_.advertised_address; }

 private:
  static void End(const Slot& slot) {
    LinkEvents* const events = std::exchange(*slot, nullptr);
    if (events != nullptr) events->OnEnd(absl::UnavailableError("the link was closed"));
  }

  const NodeIdentity self_;
  Executor& executor_;
  const Slot own_;
  const Slot other_;
};

}  // namespace

LinkPair NewLinkPair(const NodeIdentity& self, Executor& executor) {
  const auto first = std::make_shared<LinkEvents*>();
  const auto second = std::make_shared<LinkEvents*>();
  return {.dialled = std::make_unique<PairedLink>(self, executor, first, second),
          .accepted = std::make_unique<PairedLink>(self, executor, second, first)};
}

}  // namespace quern::remoting
