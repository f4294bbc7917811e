// All integers and bool have one name on the wire, and so have float and double. Another node gives such a
// message to the first handler of that name. Users never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_WIRE_NAMESAKES_H_
#define QUERN_RUNTIME_INTERNAL_WIRE_NAMESAKES_H_

#include <string_view>

#include "quern/runtime/status.h"

namespace quern {
class RemoteMessage;
}  // namespace quern

namespace quern::internal {

// Checks that another node would not take the message for a different one.
//   INVALID_ARGUMENT  It is a bare number, and an earlier message of its protocol has the same name.
Status CheckNamesakes(const RemoteMessage& message);

// Checks that another node can tell what each enum in the encoded message means.
//   INVALID_ARGUMENT  A value may have a name that the layout lacks.
Status CheckEnumNames(const RemoteMessage& message, std::string_view body);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_WIRE_NAMESAKES_H_
