#include "inbound/kept_replies.h"

#include <chrono>
#include <unordered_map>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "calls/outgoing_message.h"
#include "calls/reply_tickets.h"
#include "quern/runtime/internal/returned_messages.h"

namespace quern::cluster {
namespace {

// A reply whose token was handed out waits this long for claims that are still on their way.
constexpr Duration kReplyKeptFor = std::chrono::seconds(30);

void Answer(RemoteMessage ask, const EncodedReply& reply) {
  if (!reply.status.ok()) return std::move(ask).Fail(reply.status);
  std::move(ask).Complete(reply.body, {});
}

void FailAsForgotten(RemoteMessage ask) {
  std::move(ask).Fail(absl::DeadlineExceededError(
      "the ask has moved with its receiver, and its reply is no longer kept"));
}

}  // namespace

struct KeptReplies::Table {
  std::shared_ptr<Entry> Find(const std::string& mark) {
    const absl::MutexLock lock(&mutex);
    const auto found = entries.find(mark);
    return found == entries.end() ? nullptr : found->second.lock();
  }

  absl::Mutex mutex;
  // By ticket and by token.
  std::unordered_map<std::string, std::weak_ptr<Entry>> entries ABSL_GUARDED_BY(mutex);
};

// One forwarded ask. Its copy holds it until that has ended.
class KeptReplies::Entry : public std::enable_shared_from_this<Entry> {
 public:
  Entry(std::shared_ptr<Table> table, std::shared_ptr<support::ScopedExecutor> io,
        std::string ticket, const ArrivedMessage& arrived)
      : table_(std::move(table)),
        io_(std::move(io)),
        ticket_(std::move(ticket)),
        kind_(arrived.kind),
        type_name_(arrived.type_name) {}

  ~Entry() {
    const absl::MutexLock lock(&table_->mutex);
    table_->entries.erase(ticket_);
    table_->entries.erase(token_);
  }

  bool IsFor(const ArrivedMessage& claim) const {
    return claim.kind == kind_ && claim.type_name == type_name_;
  }

  void SetCopy(std::weak_ptr<RemoteAsker> copy) {
    const absl::MutexLock lock(&mutex_);
    copy_ = std::move(copy);
  }

  // Answers `ask` as soon as there is a reply. If its sender cancels it, `asker` gives up the copy.
  void Await(RemoteMessage ask, std::weak_ptr<RemoteAsker>* asker) {
    absl::ReleasableMutexLock lock(&mutex_);
    if (asker != nullptr) *asker = copy_;
    if (!reply_.has_value()) return waiting_.push_back(std::move(ask));
    lock.Release();
    Answer(std::move(ask), *reply_);  // it is constant once it is set
  }

  // Returns "" if there is a reply, which has gone to the forwarder.
  std::string Token(Random& random) {
    const absl::MutexLock lock(&mutex_);
    if (token_.empty() && !reply_.has_value())
      token_ = std::string(kTokenMark) + ToHex(NewProcessId(random));
    return token_;
  }

  void OnReply(const EncodedReply& reply) {
    absl::ReleasableMutexLock lock(&mutex_);
    reply_ = reply;
    std::vector<RemoteMessage> waiting = std::exchange(waiting_, {});
    const bool may_be_claimed = !token_.empty();
    lock.Release();
    for (RemoteMessage& ask : waiting) Answer(std::move(ask), reply);
    if (may_be_claimed) io_->PostAfter(kReplyKeptFor, [self = shared_from_this()] {});
  }

 private:
  const std::shared_ptr<Table> table_;
  const std::shared_ptr<support::ScopedExecutor> io_;
  const std::string ticket_;
  const std::string kind_;
  const std::string type_name_;
  absl::Mutex mutex_;  // guards the rest
  std::weak_ptr<RemoteAsker> copy_;
  std::string token_;
  std::vector<RemoteMessage> waiting_;
  std::optional<EncodedReply> reply_;
};

KeptReplies::KeptReplies(NodeContext& context)
    : context_(context), table_(std::make_shared<Table>()) {}

GrainCaller::ClaimHere KeptReplies::ClaimHere() const {
  return [table = table_](const std::string& token, RemoteMessage ask) {
    const std::shared_ptr<Entry> entry = table->Find(token);
    if (entry == nullptr) return FailAsForgotten(std::move(ask));
    entry->Await(std::move(ask), nullptr);
  };
}

std::optional<RemoteMessage> KeptReplies::Take(const std::string& mark, RemoteMessage ask,
                                               ArrivedMessage& arrived, NetworkInbox& inbox) {
  std::weak_ptr<RemoteAsker>* const asker = arrived.asker;
  if (mark.starts_with(kTokenMark)) {
    if (const std::shared_ptr<Entry> entry = table_->Find(mark); entry && entry->IsFor(arrived)) {
      entry->Await(std::move(ask), asker);
    } else {
      FailAsForgotten(std::move(ask));
    }
    return std::nullopt;
  }
  std::string body;
  if (!EncodeBody(ask, &body).ok()) return ask;
  const auto entry = std::make_shared<Entry>(table_, context_.scoped_io, mark, arrived);
  std::weak_ptr<RemoteAsker> asker_of_copy;
  arrived.body = body;
  arrived.layouts = ask.layouts() == nullptr ? std::string_view() : *ask.layouts();
  arrived.asker = &asker_of_copy;
  arrived.on_reply = [entry](EncodedReply& reply) { entry->OnReply(reply); };
  StatusOr<RemoteMessage> copy = inbox.Decode(arrived);
  if (!copy.ok()) return ask;
  entry->SetCopy(std::move(asker_of_copy));
  entry->Await(std::move(ask), asker);
  const absl::MutexLock lock(&table_->mutex);
  table_->entries[mark] = entry;
  return *std::move(copy);
}

std::string KeptReplies::TokenOf(const std::string& ticket) {
  const std::shared_ptr<Entry> entry = table_->Find(ticket);
  std::string token = entry == nullptr ? "" : entry->Token(*context_.options.random);
  if (token.empty()) return token;
  const absl::MutexLock lock(&table_->mutex);
  table_->entries[token] = entry;
  return token;
}

}  // namespace quern::cluster
