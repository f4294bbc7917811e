// A consumer refuses a message without a layout once the numbers of its fields have another meaning.

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quern/delivery/marks.h"
#include "quern/runtime/grain.h"
#include "quern/runtime/memory_state_store.h"
#include "quern/runtime/state.h"
#include "quern/runtime/system.h"

namespace quern::first_layouts_test {

struct First {
  static constexpr std::string_view kQuernName = "test.Debt";
  int64_t debt = 0;
  int64_t cents = 0;
};
struct Later {
  static constexpr std::string_view kQuernName = "test.Debt";
  int64_t cents = 0;
};

template <typename T>
struct BookApi : Protocol<Confirmation(Batch<T>)> {
  static constexpr std::string_view kKind = "book";
};
template <typename T>
struct Book : Grain<BookApi<T>> {
  Confirmation On(const Batch<T>& batch) {
    return marks.Apply(batch, [](const T& message) { EXPECT_EQ(message.cents, 7); });
  }

  Marks marks;
  State<int64_t> unused{this};
};

template <typename T>
Confirmation RunRelease(MemoryStateStore& store, const std::string& message) {
  SystemOptions options;
  options.state_store = &store;
  const auto system = System::Start(std::move(options)).value();
  EXPECT_TRUE(system->Host<Book<T>>().ok());
  return system->Grain<BookApi<T>>("a").Ask(Batch<T>{{1, 1, {message}}}).value();
}

TEST(FirstLayoutsTest, AConsumerRefusesAMessageWithoutALayoutAfterAFieldWasRemoved) {
  MemoryStateStore store;
  std::string bare;
  Codec<First>::Encode({5, 7}, &bare);
  std::string named;
  internal::EncodeBytes(First{5, 7}, &named);

  EXPECT_EQ(RunRelease<First>(store, bare).mark, 1U);
  EXPECT_EQ(RunRelease<Later>(store, named).mark, 1U);
  EXPECT_THAT(RunRelease<Later>(store, bare).refusal, ::testing::HasSubstr("without the names"));
}

}  // namespace quern::first_layouts_test
