// A fixture that runs one release of a program after the other on each of the three stores.

#ifndef QUERN_TESTS_RELEASES_RELEASES_H_
#define QUERN_TESTS_RELEASES_RELEASES_H_

#include <memory>
#include <optional>
#include <string>

#include "../../durable/history/stores.h"
#include "quern/runtime/internal/await_answer.h"
#include "quern/runtime/internal/kind_upkeep.h"

namespace quern::history_test {

struct Person {
  std::optional<std::string> email = {};
  std::string city = {};
  std::optional<int64_t> age = {};
  double score = 0;
  uint64_t card = 0;
  bool is_active = false;
};

template <typename T>
struct Set {
  static constexpr std::string_view kQuernName = "test.Set";
  T value = {};
  bool is_held = false;
};
template <typename T>
struct HolderApi : Protocol<bool(Set<T>), T(Show)> {
  static constexpr std::string_view kKind = "person";
};

template <typename T>
struct Holder : Grain<HolderApi<T>> {
  StatusOr<bool> On(const Set<T>& set) {
    *state = set.value;
    return set.is_held ? state.ReplyWhenSaved(true) : state.SaveThen(true);
  }
  T On(const Show&) { return *state; }

  State<T> state{this};
};

class ReleasesTest : public ::testing::TestWithParam<std::string> {
 protected:
  template <typename G>
  void Release(GrainOptions options) {
    system_.reset();
    system_ = std::make_unique<System>(SystemOptions{
        .name = "shop", .workers = 2, .logger = &NullLogger(), .state_store = &database_.store()});
    options.activate_tries = 1;
    options.state_timeout = kPatience;
    ASSERT_THAT(system_->Host<G>(options), IsOk());
  }

  template <typename T>
  Status Put(const std::string& key, const T& value, bool is_held = false) {
    return system_->Grain<HolderApi<T>>(key).Ask(Set<T>{value, is_held}, kPatience).status();
  }
  template <typename T>
  StatusOr<T> Get(const std::string& key) {
    return system_->Grain<HolderApi<T>>(key).Ask(Show{}, kPatience);
  }

  // Returns false if the condition has not come true within the patience.
  template <typename F>
  bool Eventually(const F& holds) {
    const Time deadline = SystemClock().Now() + kPatience;
    while (!holds()) {
      if (SystemClock().Now() > deadline) return false;
      internal::AwaitCallIn(*system_, SystemClock().Now() + 5ms,
                            [](const std::function<void()>&) {});
    }
    return true;
  }

  internal::KindUpkeep::Progress Upkeep() {
    return system_->Service<internal::KindUpkeep>().ProgressOf(
        "person", internal::KindTables::Of(&database_.tables()));
  }
  // Activates a grain first, which begins the work.
  template <typename T>
  void AwaitUpkeep() {
    ASSERT_THAT(Get<T>("nobody").status(), IsOk());
    ASSERT_TRUE(Eventually([&] { return !Upkeep().is_running; })) << Upkeep().error;
  }

  // Returns the keys of all pages, or the error.
  template <typename T>
  std::string Keys(QueryOptions options) {
    options.timeout = kPatience;
    std::string keys;
    do {
      const auto page = Query<HolderApi<T>, T>(*system_, options);
      if (!page.ok()) return page.status().ToString();
      for (const auto& row : page->rows) keys += row.key + " ";
      options.page = page->next;
    } while (!options.page.empty());
    return keys;
  }

  Database database_{GetParam()};
  std::unique_ptr<System> system_;
};

}  // namespace quern::history_test

#endif  // QUERN_TESTS_RELEASES_RELEASES_H_
