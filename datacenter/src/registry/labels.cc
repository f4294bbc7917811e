#include "registry/labels.h"

#include <absl/strings/str_cat.h>

#include "quern/cluster/option_text.h"
#include "quern/datacenter/registry_limits.h"

namespace quern::datacenter {

Status CheckLabels(std::string_view what, const std::vector<std::string>& labels) {
  const auto wrong = [what](const auto&... text) {
    return absl::InvalidArgumentError(absl::StrCat(std::string(what), ": ", text...));
  };
  if (labels.size() > kDatacenterLabelsMax) {
    return wrong("there are ", labels.size(), " labels; the limit is ", kDatacenterLabelsMax);
  }
  for (const std::string& label : labels) {
    if (label.size() > kDatacenterLabelBytesMax) {
      return wrong("a label has ", label.size(), " bytes; the limit is ", kDatacenterLabelBytesMax);
    }
    if (Status text = cluster::CheckName(std::string(what) + ": a label", label); !text.ok()) {
      return text;
    }
    const size_t equals = label.find('=');
    if (equals == 0 || equals == std::string::npos) {
      return wrong("the label \"", label, "\" is not of the form key=value");
    }
  }
  return absl::OkStatus();
}

}  // namespace quern::datacenter
