// A user's service for the tests in Python. Built with commit 0d90d340, it wrote the stores in data/.

#include <quern/cluster_node.h>
#include <quern/config.h>
#include <quern/http.h>
#include <quern/runtime/sqlite_state_store.h>
#include <quern/runtime/state_transfer.h>

#include <chrono>
#include <fstream>
#include <iostream>
#include <string>
#include <vector>

#include "books.h"
#include "desk.h"
#include "payments.h"

namespace bank {
namespace {

// The replies in data/ are kept for this long.
constexpr std::chrono::hours kCentury(24 * 36500);

// A clock that begins in 2020, so that the work which a stalled bank leaves is due on any machine.
class PastClock : public quern::Clock {
 public:
  quern::Time Now() const override { return quern::SystemClock().Now(); }
  quern::WallTime WallNow() const override {
    return std::chrono::sys_days(std::chrono::year(2020) / 6 / 1) + (Now() - start_);
  }

 private:
  const quern::Time start_ = quern::SystemClock().Now();
};

quern::StatusOr<std::string> Authenticate(const quern::HttpCall& call) {
  if (call.grain.key == "vault") return absl::PermissionDeniedError("no " + call.message + " here");
  return std::string(call.Header("x-user"));
}

int Serve(quern::ClusterNodeOptions options, bool events, bool stalled) {
  options.kinds = {
      quern::KindOf<Account>({.keep_replies = kCentury, .keep_events = events, .keep_json = events},
                             events),
      quern::KindOf<Till>({.keep_replies = kCentury, .keep_json = events}, stalled),
      quern::KindOf<Desk>(), quern::SchedulesKind()};
  if (events) {
    options.kinds.insert(options.kinds.end(),
                         {quern::KindOf<Wallet>({.keep_replies = kCentury, .keep_events = true}),
                          quern::KindOf<Auditor>(), ToAuditor(), ToTable()});
  }
  options.http.expose = {
      quern::Expose<AccountApi>(),          quern::Expose<TillApi, Stamp, Remind, Close, Look>(),
      quern::Expose<WalletApi>(),           quern::Expose<AuditorApi>(),
      quern::Expose<DeskApi>("desk"),       quern::ExposeTopics<Notice>("notices.*"),
      quern::ExposeFile("/", "<p>Bank</p>")};
  options.http.authenticate = Authenticate;
  PastClock past;
  if (stalled) options.system.clock = &past;
  const auto node = quern::ClusterNode::Start(std::move(options));
  if (!node.ok()) {
    std::cout << "cannot start: " << node.status() << std::endl;
    return 1;
  }
  std::cout << "serving at " + (*node)->http_address() + " " + (*node)->admin_address() + "\n"
            << std::flush;
  return (*node)->RunUntilSignal().ok() ? 0 : 1;
}

}  // namespace
}  // namespace bank

int main(int argc, char** argv) {
  bool events = true;
  bool stalled = false;
  std::vector<std::string> words;
  const quern::ClusterNodeOptions options = quern::Configure(
      argc, argv,
      {.cluster = "bank", .app_settings = {{"events", &events, "Keeps events and JSON"}}},
      {.about = "A bank",
       .flags = {{"stalled", &stalled, "Runs in 2020, and withholds confirmations"}},
       .arguments = &words,
       .usage = "[export FILE | import FILE]"});
  if (words.empty()) return bank::Serve(options, events, stalled);

  const auto store = quern::SqliteStateStore::Open({.path = options.data + "/state.db"}).value();
  if (words.at(0) == "export") {
    std::ofstream file(words.at(1), std::ios::binary);
    std::cout << quern::ExportStates(*store, file).value() << "\n";
  } else {
    std::ifstream file(words.at(1), std::ios::binary);
    std::cout << quern::ImportStates(file, *store).value().written << "\n";
  }
  return 0;
}
