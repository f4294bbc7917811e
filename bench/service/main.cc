// One run of one load on a new database. service_rows.py chooses and repeats the runs.

#include <iostream>
#include <map>
#include <string>
#include <vector>

#include <absl/strings/numbers.h>

#include "loads.h"

namespace quern::bench {
namespace {

constexpr char kUsage[] =
    R"(Usage: quern_service_bench LOAD sqlite|postgres NODES SIZE MILLISECONDS FOLDER [CONNECTIONS]

LOAD is cpp, http, market or sql for the checkout, or call, keys, large, map, pages, saves, transfers,
procedure, sleepers, crowd, all or fetches. bench/service/loads.h explains SIZE. FOLDER must be empty.
CONNECTIONS are those of sql and procedure to PostgreSQL: at least 2, and by default 16.
./dev bench service runs this program.
)";

struct Load {
  void (*run)(const Trial&);
  int size_min;
};

int RunLoad(const std::vector<std::string>& words) {
  const std::map<std::string, Load> loads = {{"cpp", {CheckoutFromCpp, 2}},
                                             {"http", {CheckoutThroughHttp, 2}},
                                             {"sql", {CheckoutInSql, 2}},
                                             {"call", {DurableCalls, 0}},
                                             {"keys", {ManyKeys, 2}},
                                             {"large", {LargeState, 0}},
                                             {"map", {LargeMap, 1}},
                                             {"pages", {IndexedPages, 1}},
                                             {"market", {CheckoutInTransaction, 2}},
                                             {"saves", {SingleSaves, 2}},
                                             {"transfers", {Transfers, 2}},
                                             {"procedure", {TransfersInSql, 2}},
                                             {"sleepers", {SleepingWorkflows, 2000}},
                                             {"crowd", {WorkflowsBesideHangingOnes, 1}},
                                             {"all", {WideWorkflows, 10}},
                                             {"fetches", {SlowFetches, 1}}};
  const auto read = [&](size_t word, int least, int& number) {
    return absl::SimpleAtoi(words[word], &number) && number >= least;
  };
  Trial trial;
  int milliseconds = 0;
  int connections = 16;
  const bool is_complete = words.size() == 6 || (words.size() == 7 && read(6, 2, connections));
  if (!is_complete || !loads.contains(words[0]) ||
      (words[1] != "sqlite" && words[1] != "postgres") || !read(2, 1, trial.nodes) ||
      !read(3, loads.at(words[0]).size_min, trial.size) || !read(4, 1, milliseconds)) {
    std::cerr << kUsage;
    return 2;
  }
  if (words[1] == "sqlite" && trial.nodes > 1) {
    std::cerr << "bench service: a SQLite file belongs to one node; use postgres for several\n";
    return 2;
  }
  trial.length = std::chrono::milliseconds(milliseconds);
  trial.folder = words[5];
  const auto database =
      words[1] == "sqlite" ? OpenSqlite(trial.folder) : StartPostgres(trial.folder, connections);
  trial.database = database.get();
  loads.at(words[0]).run(trial);
  return 0;
}

}  // namespace
}  // namespace quern::bench

int main(int argc, char** argv) { return quern::bench::RunLoad({argv + 1, argv + argc}); }
