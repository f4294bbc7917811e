// The script with which all tabs of a browser share one event stream (docs/use/live.md).

#ifndef QUERN_HTTP_SRC_PORT_LIVE_SCRIPT_H_
#define QUERN_HTTP_SRC_PORT_LIVE_SCRIPT_H_

#include <string_view>

namespace quern::http {

inline constexpr std::string_view kLiveScriptPath = "/v1/live.js";

std::string_view LiveScript();

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_LIVE_SCRIPT_H_
