// Linked into every program of the tests and simulations, where it switches QUERN_DCHECK on.

#include "quern/runtime/check.h"

const volatile bool quern::internal::kDebugChecksOn = true;
