#include "options/option_errors.h"

#include <algorithm>
#include <string_view>

#include "options/environment.h"

namespace quern::internal {

std::string LeadingOption(const Status& error) {
  return std::string(error.message().substr(0, error.message().find_first_of(" :")));
}

Status WithLeadingOption(const Status& error, const std::string& name) {
  return Status(error.code(),
                name + std::string(error.message().substr(LeadingOption(error).size())));
}

Status WithOptionNames(const Status& error, const std::string& option) {
  constexpr std::string_view kProvidersOption = "the control plane's ";
  std::string text(error.message());
  if (!text.starts_with(kProvidersOption)) text = OptionName(option) + ": " + text;
  for (size_t at = 0; (at = text.find(kProvidersOption, at)) != std::string::npos;) {
    const size_t name = at + kProvidersOption.size();
    const size_t end =
        std::min(text.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", name), text.size());
    const std::string here = OptionName(option + "_" + text.substr(name, end - name));
    text.replace(at, end - at, here);
    at += here.size();
  }
  return Status(error.code(), text);
}

}  // namespace quern::internal
