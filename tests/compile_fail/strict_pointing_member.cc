// A message with a member that refers to memory which its sender owns. QUERN_STRICT refuses it.

#define QUERN_STRICT
#include "quern/runtime/system.h"

struct Line {
  int number;
  const char* text;
};
struct LogApi : quern::Protocol<void(Line)> {};

void Say(const quern::Ref<LogApi>& log) { log.Tell(Line{1, "hello"}); }
