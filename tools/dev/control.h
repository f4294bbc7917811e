// The socket by which steering commands reach the launcher of a cluster. It is the abstract Unix
// socket @quern-dev/UID/CLUSTER, so the kernel removes it with the launcher, and refuses a second
// launcher of the same name. Both sides talk only to processes of their own user.
//
// A request is one packet of words. Its answer is one packet with an exit code and a text.

#ifndef QUERN_TOOLS_DEV_CONTROL_H_
#define QUERN_TOOLS_DEV_CONTROL_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/clock.h"
#include "quern/runtime/status.h"
#include "quern/support/fd.h"

namespace quern::tools::dev {

struct Answer {
  int code = 0;      // the exit code of the command
  std::string text;  // its output if the code is 0, else the error
};

// Returns a listening socket that never blocks.
//   ALREADY_EXISTS  A cluster of that name runs.
StatusOr<support::Fd> ListenForCommands(const std::string& cluster);

// Returns the next connection, or an invalid descriptor if none waits or it is another user's.
support::Fd AcceptCommand(const support::Fd& listener);

// Returns the words of the request, or nothing if it has not arrived yet. There are no words if the
// connection has ended.
std::optional<std::vector<std::string>> ReadRequest(const support::Fd& client);

void SendAnswer(const support::Fd& client, const Answer& answer);

// Sends a request to the launcher of `cluster`, and returns its answer or the reason why there is
// none. Blocks the thread.
Answer Request(const std::string& cluster, const std::vector<std::string>& words, Duration timeout);

// Convert between words and one text, in which each word ends with a zero byte.
std::string PackWords(const std::vector<std::string>& words);
std::vector<std::string> UnpackWords(std::string_view text);

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_CONTROL_H_
