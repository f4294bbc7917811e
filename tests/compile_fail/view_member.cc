// A message with a view as a member, which may outlive the memory that its sender owns.

#include <string_view>

#include "quern/runtime/system.h"

struct Line {
  int number;
  std::string_view text;
};
struct LogApi : quern::Protocol<void(Line)> {};

void Say(const quern::Ref<LogApi>& log) { log.Tell(Line{1, "hello"}); }
