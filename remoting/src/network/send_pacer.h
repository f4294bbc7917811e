// Switches the batching of an Outbox on while workers send many messages, and bounds its delay.
//
// Without batching, each message wakes the executor unless that is still busy, and an executor with
// a core of its own writes a few messages at a time. With batching, a worker wakes it only when it
// runs out of work, and a timer sends the messages of workers that stay busy. So a message waits only
// if its own worker has more to do, and never longer than the delay.
//
// Executor only.

#ifndef QUERN_REMOTING_SRC_NETWORK_SEND_PACER_H_
#define QUERN_REMOTING_SRC_NETWORK_SEND_PACER_H_

#include <cstdint>
#include <functional>
#include <utility>

#include "network/network_context.h"

namespace quern::remoting {

class SendPacer {
 public:
  SendPacer(NetworkContext& env, std::function<void()> drain)
      : env_(env), drain_(std::move(drain)) {}
  ~SendPacer();
  SendPacer(const SendPacer&) = delete;
  SendPacer& operator=(const SendPacer&) = delete;

  // Counts what was taken from the outbox.
  void OnTaken(const Outbox::Taken& taken);

 private:
  bool TakeIsDense();
  void Arm();
  void OnTimer();

  NetworkContext& env_;
  const std::function<void()> drain_;
  Executor::TimerId timer_ = 0;  // not 0 while batching is on
  Time since_{};
  uint64_t messages_ = 0;  // of workers, since then
  size_t peers_ = 1;       // the most that one drain has served, since then
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_NETWORK_SEND_PACER_H_
