#include "sim_nodes.h"

#include <algorithm>

#include "node/gossip_parts.h"
#include "quern/runtime/check.h"

namespace quern::channel {

using namespace std::chrono_literals;

SimNodes::SimNodes(uint64_t seed, const gossip::Timing& timing)
    : fabric_(time_, seed), random_(SeededRandom(seed)), timing_(timing) {}

SimNodes::~SimNodes() {
  for (const auto& node : nodes_) Kill(*node);
}

SimNode& SimNodes::Add(bool attach) {
  constexpr size_t kSeedsMax = 6;
  gossip::GossipOptions options{.timing = timing_, .logger = this};
  for (const auto& other : nodes_) {
    const bool runs = host(*other).carrier != nullptr;
    if (runs && options.discovery.seeds.size() < kSeedsMax) {
      options.discovery.seeds.push_back(other->address);
    }
  }
  const size_t index = nodes_.size();
  SimNode& node = *nodes_.emplace_back(std::make_unique<SimNode>());
  options.name = node.name =
      index < 26 ? std::string(1, static_cast<char>('a' + index)) : std::to_string(index);
  node.address =
      "10.0." + std::to_string(index / 200) + "." + std::to_string(index % 200 + 1) + ":1";
  node.executor = time_.NewExecutor();
  node.carrier = std::make_unique<testing::SimCarrier>(
      fabric_, gossip::Peer{node.address, gossip::MemberId::Generate(*random_).bytes},
      *node.executor);
  const auto wait = std::bind_front(&SimNodes::Wait, this);
  node.gossip = gossip::Gossip::StartOn({.executor = *node.executor,
                                         .carrier = *node.carrier,
                                         .resolver = *this,
                                         .clock = time_,
                                         .random = *random_,
                                         .simulated_wait = wait},
                                        options)
                    .value();
  node.channels = std::make_unique<Channels>(
      ChannelsOptions{.clock = &time_, .random = random_.get(), .logger = this},
      HubHooks{.simulated_wait = wait});
  if (attach) node.channels->Attach(*node.gossip).IgnoreError();
  return node;
}

void SimNodes::Form(size_t count) {
  for (size_t i = 0; i < count; ++i) Add();
  const auto knows_all = [this](const auto& node) { return node->gossip->size() == nodes_.size(); };
  for (int i = 0; !std::ranges::all_of(nodes_, knows_all); ++i) {
    QUERN_CHECK(i < 600);
    Run(100ms);
  }
}

void SimNodes::Kill(SimNode& node, bool with_host) {
  if (with_host) host(node).down = true;
  node.carrier->Stop();
  if (node.executor->frozen()) node.executor->Thaw();
  node.gossip->Halt();
}

bool SimNodes::Wait(Duration timeout, const std::function<void(std::function<void()>)>& arm) {
  if (cancels_) {
    Run(10us);  // a wait that cannot be cancelled calls again, and must see time pass
    return false;
  }
  const auto woken = std::make_shared<bool>(false);
  const auto wake = [woken] { *woken = true; };
  const Executor::TimerId timer =
      timeout == Duration::max() ? 0 : timers_->PostAfter(timeout, wake);
  arm(wake);
  QUERN_CHECK(time_.RunUntil([&] { return *woken; }, 1h));  // else a call waits forever
  if (timer != 0) timers_->Cancel(timer);
  return true;
}

}  // namespace quern::channel
