#include "discovery/search_list.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quern::gossip {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(SearchListTest, ANameWithFewDotsIsTriedLastAsItIs) {
  const SearchList list({.file = "search a.test\tb.test. .\r\noptions rotate ndots:2 ndots:x\n"});

  EXPECT_THAT(list.FullNames("x.y"), ElementsAre("x.y.a.test.", "x.y.b.test.", "x.y."));
  EXPECT_THAT(list.FullNames("x.y.z"), ElementsAre("x.y.z.", "x.y.z.a.test.", "x.y.z.b.test."));
  EXPECT_THAT(list.FullNames("x."), IsEmpty());
}

TEST(SearchListTest, TheLastLineWithDomainsCounts) {
  EXPECT_THAT(SearchList({.file = "search a\ndomain b c\n# search d\nsearch\n"}).FullNames("x"),
              ElementsAre("x.b.", "x."));
  EXPECT_THAT(SearchList({.file = "domain a\nsearch b ; c"}).FullNames("x"),
              ElementsAre("x.b.", "x."));
}

TEST(SearchListTest, TheEnvironmentOverridesTheFile) {
  const SearchList list(
      {.file = "search a\noptions ndots:5", .local_domain = "b c", .options = "ndots:0"});

  EXPECT_THAT(list.FullNames("x"), ElementsAre("x.", "x.b.", "x.c."));
}

TEST(SearchListTest, TheDomainOfTheHostIsTheDefault) {
  EXPECT_THAT(SearchList({.host_name = "h.a.test"}).FullNames("x"), ElementsAre("x.a.test.", "x."));
  EXPECT_THAT(SearchList({.file = "search .", .host_name = "h.a"}).FullNames("x"),
              ElementsAre("x."));
  EXPECT_THAT(SearchList({.host_name = "h"}).FullNames("x"), IsEmpty());
}

}  // namespace
}  // namespace quern::gossip
