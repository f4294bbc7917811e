// An account is the grain at the end of a route. It does the work of a piece, and stores its id.

#ifndef QUERN_TESTS_STORM_ACCOUNT_H_
#define QUERN_TESTS_STORM_ACCOUNT_H_

#include <set>
#include <string>
#include <vector>

#include "quern/delivery/batch.h"
#include "quern/projection.h"
#include "quern/schedule/schedule_tick.h"
#include "route.h"

namespace quern::storm {

// The keys of the accounts that the transactions of workflows change begin here.
inline constexpr int kSecondAccounts = 100;

struct Remind {
  int32_t id = 0;
};
// Subscribes the account to the topic that has the name of its kind and key.
struct Follow {};
struct ListStored {};
struct Stored {
  std::vector<int32_t> ids;
};

struct AccountApi
    : Protocol<void(Job), Confirmation(Batch<Job>), Confirmation(Batch<Recorded<Job>>),
               void(Remind), void(ScheduleTick), void(Follow), Stored(ListStored)> {
  static constexpr std::string_view kKind = "projection.account";  // a projection can name no other
};

// The base of the routes that end in accounts.
class AccountRoute : public Route {
 public:
  AccountRoute(Stage& stage, const Stream& stream);

  void Host(const Process& process, Kinds& kinds) override;
  void Act(const Process& process, EventKind kind, bool begins) override;
  Status Audit(const Process& process) override;

 protected:
  // Returns an account, which the audit will then read.
  Ref<AccountApi> AccountOf(System& system, int key);

 private:
  std::set<int> used_;
};

Ref<AccountApi> FindAccount(System& system, const Site& site, int key);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_ACCOUNT_H_
