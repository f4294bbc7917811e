#include "methods/method.h"

#include <algorithm>
#include <array>

#include <absl/strings/ascii.h>
#include <google/protobuf/descriptor.pb.h>

#include "quern/runtime/check.h"
#include "quern/runtime/logger.h"

namespace quern::admin {
namespace {

namespace pb = google::protobuf;

std::unique_ptr<Message> NewMessage(const pb::Descriptor* type) {
  return std::unique_ptr<Message>(
      pb::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

}  // namespace

Duration Call::patience() const {
  return std::clamp<Duration>((deadline - SystemClock().Now()) * 2 / 5,
                              std::chrono::milliseconds(10), std::chrono::milliseconds(500));
}

void Call::NoteChange(const std::string& subject, const std::string& what) const {
  node.system.logger().Log(LogLevel::kInfo, "the admin port has accepted a change",
                           {{"change", what}, {"subject", subject}, {"by", requester}});
  node.timeline.AddChange(subject, what + ", by " + requester);
}

const pb::MethodDescriptor& Method::descriptor() const {
  const pb::MethodDescriptor* const found =
      v1::Error::descriptor()->file()->service(0)->FindMethodByName(std::string(name));
  QUERN_CHECK(found != nullptr);
  return *found;
}

bool Method::changes_something() const {
  return descriptor().options().idempotency_level() != pb::MethodOptions::NO_SIDE_EFFECTS;
}

Duration Method::default_timeout() const {
  const uint32_t own = descriptor().options().GetExtension(v1::default_timeout_ms);
  return own == 0 ? kAnswerTimeDefault : std::chrono::milliseconds(own);
}

std::string Method::route() const {
  std::string route;
  for (const char letter : name) {
    if (absl::ascii_isupper(letter) && !route.empty()) route += '-';
    route += absl::ascii_tolower(letter);
  }
  return route;
}

std::unique_ptr<Message> Method::NewRequest() const {
  return NewMessage(descriptor().input_type());
}
std::unique_ptr<Message> Method::NewResponse() const {
  return NewMessage(descriptor().output_type());
}

std::span<const Method* const> Methods() {
  static constexpr std::array kMethods = {&kOverview,
                                          &kActorList,
                                          &kKindList,
                                          &kGrainList,
                                          &kCallList,
                                          &kExplain,
                                          &kDescribe,
                                          &kTop,
                                          &kStack,
                                          &kWaits,
                                          &kDeadLetters,
                                          &kTimeline,
                                          &kConfig,
                                          &kLogLevels,
                                          &kDatacenters,
                                          &kParked,
                                          &kWorkflows,
                                          &kSetLogLevel,
                                          &kAsk,
                                          &kStoredState,
                                          &kWorkflowResult,
                                          &kTell,
                                          &kBench,
                                          &kDrain,
                                          &kEndGrain,
                                          &kDrainDatacenter,
                                          &kLabelDatacenter,
                                          &kAcceptLoss,
                                          &kAddLayouts,
                                          &kReplayParked,
                                          &kDiscardParked,
                                          &kDropSubscription,
                                          &kFreeGrain,
                                          &kDown,
                                          &kDismiss,
                                          &kErase};
  return kMethods;
}

std::pair<std::string, std::string> SplitCursor(const std::string& cursor) {
  const size_t tab = std::min(cursor.find('\t'), cursor.size());
  return {cursor.substr(0, tab), cursor.substr(std::min(tab + 1, cursor.size()))};
}

}  // namespace quern::admin
