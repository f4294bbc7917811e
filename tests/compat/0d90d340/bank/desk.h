// A grain without a state, which shows what the HTTP port makes of values, errors and headers.

#ifndef QUERN_TESTS_COMPAT_0D90D340_BANK_DESK_H_
#define QUERN_TESTS_COMPAT_0D90D340_BANK_DESK_H_

#include <quern/quern.h>
#include <quern/runtime/call_headers.h>
#include <quern/topics.h>

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace bank {

enum class Ink { kBlack, kDarkGreen };
struct Notice {
  std::string text;
};
struct Form {
  int64_t form_id = 7;
  bool urgent = false;
  double rate = 0;
  Ink ink = Ink::kBlack;
  quern::WallTime at;
  quern::Duration valid{};
  std::vector<std::byte> seal;
  std::optional<std::string> note;
  std::vector<Notice> notices;
  std::map<int32_t, std::string> boxes;
  std::pair<int32_t, std::string> room;
  std::variant<Notice, int32_t> answer;
};
struct Fail {
  int32_t code = 0;
};
struct Greet {};

struct DeskApi : quern::Protocol<Form(Form), void(Fail), std::string(Greet), void(Notice)> {
  static constexpr std::string_view kKind = "desk";
};
struct Desk : quern::Grain<DeskApi> {
  Form On(const Form& form) { return form; }
  quern::Status On(const Fail& fail) {
    return {static_cast<absl::StatusCode>(fail.code), "as asked"};
  }
  std::string On(const Greet&, quern::Context& context) {
    return std::string(context.Header(quern::kCallerHeader)) + " at " + key();
  }
  quern::Status On(const Notice& notice, quern::Context& context) {
    return context.system().topics().Publish("notices." + key(), notice).status();
  }
};

}  // namespace bank

#endif  // QUERN_TESTS_COMPAT_0D90D340_BANK_DESK_H_
