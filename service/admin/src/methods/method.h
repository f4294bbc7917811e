// A Method is one rpc of admin.proto: which nodes answer it, how one node does, and how their answers become
// one. Answers are merged like a tree, first per datacenter, so `reduce` may run several times.
//
// To add a method, add its rpc to admin.proto, define a Method, and list it in method.cc. The
// route, the parameters, the merging of lists and counters, and the paging follow by reflection.

#ifndef QUERN_ADMIN_SRC_METHODS_METHOD_H_
#define QUERN_ADMIN_SRC_METHODS_METHOD_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <google/protobuf/message.h>

#include "local/local_node.h"
#include "quern/admin/limits.h"
#include "quern/admin/v1/admin.pb.h"

namespace quern::admin {

using Message = google::protobuf::Message;

// The circumstances of one request on one node.
struct Call {
  LocalNode& node;
  Duration timeout;       // that the request names, or the default of its method
  Time deadline;          // for an answer that is merged with others
  std::string requester;  // "user 1000", "10.0.0.7:51234 through web-1"
  std::map<std::string, double> round_trip_ms{};  // to the datacenters that have answered

  // Returns how long to wait for the workers.
  Duration patience() const;

  // Records a change in the log and on the timeline.
  void NoteChange(const std::string& subject, const std::string& what) const;
};

struct Method {
  enum class Reach : uint8_t {
    kAllNodes,    // that the request selects
    kOneNode,     // the one that the request names, or the one that is asked
    kAnyNode,     // the same, but the request may also name only a datacenter
    kTarget,      // one that has the actor, or hosts the kind of the grain
    kItsCluster,  // any node in the cluster of the one that the request names, which may be dead
  };

  std::string_view name;
  Reach reach = Reach::kAllNodes;
  // Fills in the part of one node. A list has one row more than the limit, if there is one.
  Status (*answer)(const Call& call, const Message& request, Message& response) = nullptr;
  // Puts merged rows in order, and drops those that no page can need.
  void (*reduce)(const Message& request, Message& response) = nullptr;
  // Completes the response on the node that was asked.
  void (*finish)(const Call& call, const Message& request, Message& response) = nullptr;
  // The list that `limit` applies to, and a function that returns the `after` behind one of its rows.
  std::string_view rows{};
  std::string (*cursor)(const Message& row) = nullptr;

  const google::protobuf::MethodDescriptor& descriptor() const;
  bool changes_something() const;
  Duration default_timeout() const;
  std::string route() const;  // "dead-letters"
  std::unique_ptr<Message> NewRequest() const;
  std::unique_ptr<Message> NewResponse() const;
};

// Returns the methods in the order of admin.proto.
std::span<const Method* const> Methods();

// ---- For the definitions of methods

// kTyped<kFunction> is a function like `kFunction` that takes Messages instead of their generated classes.
template <auto kFunction>
struct Untype;
template <typename Result, typename Request, typename Response,
          Result (*kFunction)(const Call&, const Request&, Response&)>
struct Untype<kFunction> {
  static Result Run(const Call& call, const Message& request, Message& response) {
    return kFunction(call, static_cast<const Request&>(request), static_cast<Response&>(response));
  }
};
template <typename Request, typename Response, void (*kFunction)(const Request&, Response&)>
struct Untype<kFunction> {
  static void Run(const Message& request, Message& response) {
    kFunction(static_cast<const Request&>(request), static_cast<Response&>(response));
  }
};
template <typename Row, std::string (*kFunction)(const Row&)>
struct Untype<kFunction> {
  static std::string Run(const Message& row) { return kFunction(static_cast<const Row&>(row)); }
};
template <auto kFunction>
inline constexpr auto kTyped = &Untype<kFunction>::Run;

// Returns the rows of a page for the `limit` of a request.
inline size_t PageRows(uint32_t limit) {
  return limit == 0 ? kRowsDefault : std::min<size_t>(limit, kRowsMax);
}

// Sorts rows by a key, and keeps the first `count`.
template <typename Row, typename Key>
void KeepFirst(size_t count, google::protobuf::RepeatedPtrField<Row>& rows, Key key) {
  std::stable_sort(rows.pointer_begin(), rows.pointer_end(),
                   [&](const Row* a, const Row* b) { return key(*a) < key(*b); });
  while (static_cast<size_t>(rows.size()) > count) rows.RemoveLast();
}

// A cursor has two parts. Names and keys have no control characters, so one of these separates them.
inline std::string JoinCursor(const std::string& first, const std::string& second) {
  return first + "\t" + second;
}
std::pair<std::string, std::string> SplitCursor(const std::string& cursor);

extern const Method kOverview;
extern const Method kActorList, kKindList, kGrainList, kCallList;
extern const Method kTop, kStack, kWaits, kDeadLetters, kTimeline;
extern const Method kExplain, kDescribe, kAsk, kTell, kBench;
extern const Method kConfig, kLogLevels, kSetLogLevel, kDrain, kEndGrain, kFreeGrain, kDown;
extern const Method kDatacenters, kDrainDatacenter, kLabelDatacenter;
extern const Method kAcceptLoss, kAddLayouts, kDismiss, kErase, kStoredState;
extern const Method kParked, kReplayParked, kDiscardParked, kDropSubscription;
extern const Method kWorkflows, kWorkflowResult;

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_METHODS_METHOD_H_
