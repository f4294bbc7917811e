// `quern parked`: lists, replays and discards the messages that kept failing.

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quern/channel/internal/parking.h"
#include "tools/commands.h"
#include "tools/operate/session.h"
#include "tools/output/text.h"
#include "tools/output/text_table.h"

namespace quern::tools {
namespace {

constexpr char kParkedHelp[] = R"(Lists, replays and discards the messages that kept failing.

Usage: quern parked [ID..] [options]

Examples
  quern parked                             what is parked, and why
  quern parked --replay --all              after the receiver has been corrected
  quern parked --discard 3f9c2a71b0de-7    gives one message up for good

The list has the dead letters of durable channels, and what pools, producers, outboxes, schedules and
durable subscriptions have parked.

A replay returns a job to its durable channel. It gives any other message to its receiver once, and
the message stays parked if that fails. A pool, a producer or a subscription must be open on some node.
Replays and discards need QUERN_ADMIN_WRITABLE=yes on the nodes.
)";

// A change reads the store, and writes it up to twice.
constexpr std::chrono::seconds kParkedStoreTime{15};

bool IsOfOutbox(const v1::ParkedMessage& row) {
  return row.source().starts_with(durable::kOutboxSource);
}

int ShowParked(Session& session, const v1::ParkedResponse& response) {
  TextTable table({{"ID"},
                   {"SOURCE"},
                   {"TYPE", TextTable::kMinor},
                   {"TRIES", TextTable::kNumber | TextTable::kMinor},
                   {"AGE", TextTable::kNumber},
                   {"WHY", TextTable::kProse}});
  for (const v1::ParkedMessage& row : response.messages()) {
    table.Add({row.id(), row.source() + (row.replayable() || IsOfOutbox(row) ? "" : " (not open)"),
               row.type(), CountText(row.tries()), MillisText(row.age_ms()), row.why()});
  }
  const int code = session.Show(response, table.Format(session.terminal()));
  if (code == kExitOk && response.messages().empty()) session.Remark("No message is parked.");
  return code;
}

Status FindParked(Session& session, const std::vector<std::string>& ids,
                  v1::ParkedResponse& found) {
  for (const std::string& id : ids) {
    v1::ParkedRequest request;
    request.set_id(id);
    v1::ParkedResponse one;
    if (Status status = session.Call("Parked", request, &one); !status.ok()) return status;
    if (!one.messages().empty()) {
      *found.add_messages() = one.messages(0);
    } else if (one.unanswered().empty()) {
      return absl::NotFoundError("no parked message has the id " + id + "; see: quern parked");
    } else {
      return absl::UnavailableError("no node that has answered knows " + id + "; " +
                                    one.unanswered(0).node() +
                                    " has not: " + one.unanswered(0).why());
    }
  }
  return absl::OkStatus();
}

// The list is complete before the first replay, since a job that fails again is parked anew.
Status FindAllParked(Session& session, v1::ParkedResponse& found) {
  v1::ParkedRequest request;
  request.set_limit(Session::kPageRowsMax);
  for (;;) {
    v1::ParkedResponse page;
    if (Status status = session.Call("Parked", request, &page); !status.ok()) return status;
    found.mutable_messages()->MergeFrom(page.messages());
    if (found.unanswered().empty()) *found.mutable_unanswered() = page.unanswered();
    if (page.next().empty()) return absl::OkStatus();
    if (page.next() == request.after()) {
      return absl::InternalError("the node repeats a page of the list");
    }
    request.set_after(page.next());
  }
}

Status ChangeOneParked(Session& session, const v1::ParkedMessage& row, bool replays) {
  v1::ParkedChangeRequest request;
  request.set_node(row.node());
  request.set_id(row.id());
  v1::ParkedChangeResponse one;
  Status status =
      session.Call(replays ? "ReplayParked" : "DiscardParked", request, &one, kParkedStoreTime);
  if (!replays || row.replayable() || !IsOfOutbox(row) || !absl::IsFailedPrecondition(status))
    return status;
  // The attempt has activated the grain of the outbox, perhaps on another node.
  v1::ParkedResponse now;
  if (!FindParked(session, {row.id()}, now).ok()) return status;
  if (!now.messages(0).replayable() || now.messages(0).node() == row.node()) return status;
  request.set_node(now.messages(0).node());
  return session.Call("ReplayParked", request, &one, kParkedStoreTime);
}

// One receiver that still fails must not hold up the messages of the others.
int ChangeParked(Session& session, const v1::ParkedResponse& found, bool replays) {
  v1::ParkedChangeResponse all;
  *all.mutable_unanswered() = found.unanswered();
  int code = found.unanswered().empty() ? kExitOk : kExitUnanswered;
  for (const v1::ParkedMessage& row : found.messages()) {
    const Status status = ChangeOneParked(session, row, replays);
    if (status.ok()) {
      all.add_ids(row.id());
    } else {
      code = session.Fail(status);
      if (code == kExitUsage) code = kExitFailure;  // the receiver has refused, not the arguments
    }
  }
  session.ShowResult(all, (replays ? "Replayed " : "Discarded ") + CountText(all.ids_size()) +
                              " of " + CountText(found.messages_size(), "message") + ".\n");
  return code;
}

}  // namespace

int RunParked(std::vector<std::string> arguments) {
  std::vector<std::string> ids;
  bool replays = false;
  bool discards = false;
  bool all = false;
  Session session("parked", kParkedHelp, Session::kScoped | Session::kPaged);
  session.line().Add("ID", &ids);
  session.line().Add("--replay", "delivers the messages again", &replays);
  session.line().Add("--discard", "removes the messages for good", &discards);
  session.line().Add("--all", "in place of ids: all parked messages, whatever the limit", &all);
  if (const std::optional<int> code = session.Parse(std::move(arguments))) return *code;
  if (replays && discards) return session.line().Refuse("write either --replay or --discard");
  const bool changes = replays || discards;
  if (changes && all == !ids.empty()) {
    return session.line().Refuse("name the messages either by their ids or with --all");
  }
  if (!changes && all) return session.line().Refuse("--all needs --replay or --discard");

  v1::ParkedResponse found;
  const Status status = all           ? FindAllParked(session, found)
                        : ids.empty() ? session.List("Parked", v1::ParkedRequest(), &found)
                                      : FindParked(session, ids, found);
  if (!status.ok()) return session.Fail(status);
  return changes ? ChangeParked(session, found, replays) : ShowParked(session, found);
}

}  // namespace quern::tools
