#include "quern/runtime/internal/message_type.h"

#include <algorithm>
#include <vector>

#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>

#include "codec/own_layout.h"
#include "quern/runtime/internal/cause.h"

namespace quern::internal {
namespace {

struct ListedMessageTypes {
  static ListedMessageTypes& Get() {
    static auto* const listed = new ListedMessageTypes;
    return *listed;
  }

  absl::Mutex mutex;
  std::vector<const MessageType*> all ABSL_GUARDED_BY(mutex);  // the latest first
};

// Returns true if each field and enumerator of the writer has its number at the reader, or nothing else has it.
bool KeepsNumbers(const Translation& translation) {
  for (const Translation::Pair& pair : translation.pairs()) {
    const std::vector<Layout::Field>& written = translation.from().nodes[pair.from].fields;
    const std::vector<Layout::Field>& read = translation.to().nodes[pair.to].fields;
    for (size_t i = 0; i < pair.routes.size(); ++i) {
      const Translation::Route& route = pair.routes[i];
      if (route.conflict != 0 || route.number != (i < read.size() ? i + 1 : 0)) return false;
      if (route.values != nullptr && !route.values->is_identity()) return false;
      if (route.number != 0 && written[i].type < Layout::Type::kText &&
          written[i].type != read[i].type)
        return false;
    }
  }
  return true;
}

}  // namespace

std::string FirstLayoutKey(std::string_view type) { return "the first " + std::string(type); }

MessageType::MessageType(std::string (*name)(), const Schema* schema)
    : name_(name), schema_(schema) {
  ListedMessageTypes& listed = ListedMessageTypes::Get();
  const absl::MutexLock lock(&listed.mutex);
  listed.all.insert(listed.all.begin(), this);
}

MessageType::~MessageType() {
  ListedMessageTypes& listed = ListedMessageTypes::Get();
  const absl::MutexLock lock(&listed.mutex);
  std::erase(listed.all, this);
}

Status MessageType::Judge(std::string_view bytes) const {
  if (schema_ == nullptr) return absl::OkStatus();
  const DescribedValue stored = SplitLayout(bytes);
  if (!stored.layout.empty() || stored.value.empty()) return absl::OkStatus();
  // A node marks the types before it ends its wait, so the wait is read first.
  const bool is_awaited = awaited_ != 0;
  const std::string what = "a " + name_() + " was stored without the names of its fields";
  if (is_renumbered_) {
    return WithCause(
        absl::DataLossError(absl::StrCat(
            what,
            ", by protobuf or an early version of Quern, and the struct has changed their numbers "
            "since. Keep the first fields and enumerators in their places until such messages are "
            "handled, or read them with a protobuf message")),
        ErrorCause::kUnknownValue);
  }
  return is_awaited ? absl::UnavailableError(
                          what + ", and the state store has not answered what they were")
                    : absl::OkStatus();
}

Status MessageType::Check(std::string_view type, std::string_view bytes) {
  if (awaited_ == 0 && !has_renumbered_) return absl::OkStatus();
  if (!SplitLayout(bytes).layout.empty()) return absl::OkStatus();
  ListedMessageTypes& listed = ListedMessageTypes::Get();
  const absl::MutexLock lock(&listed.mutex);
  Status fit;
  for (const MessageType* one : listed.all) {
    if (one->HasDoubts() && one->name_() == type) fit.Update(one->Judge(bytes));
  }
  return fit;
}

bool MessageType::HasAny() {
  ListedMessageTypes& listed = ListedMessageTypes::Get();
  const absl::MutexLock lock(&listed.mutex);
  return std::ranges::any_of(listed.all, [](const MessageType* one) {
    const std::string name = one->name_();
    return name != "int64" && name != "double" && name != "string" && !name.starts_with("quern.");
  });
}

void MessageType::AddFirstLayouts(Layouts& first) {
  ListedMessageTypes& listed = ListedMessageTypes::Get();
  const absl::MutexLock lock(&listed.mutex);
  for (const MessageType* one : listed.all) {
    if (one->schema_ != nullptr)
      first.emplace(FirstLayoutKey(one->name_()), OwnLayout::Of(*one->schema_).bytes());
  }
  for (const MessageType* one : listed.all) {
    if (one->schema_ == nullptr) first.erase(FirstLayoutKey(one->name_()));
  }
}

void MessageType::CompareWith(const Layouts& first) {
  ListedMessageTypes& listed = ListedMessageTypes::Get();
  const absl::MutexLock lock(&listed.mutex);
  for (const MessageType* one : listed.all) {
    const auto found =
        one->schema_ == nullptr ? first.end() : first.find(FirstLayoutKey(one->name_()));
    if (found == first.end() || found->second == OwnLayout::Of(*one->schema_).bytes()) continue;
    const StatusOr<TranslationPtr> translation = OwnLayout::Of(*one->schema_).From(found->second);
    if (translation.ok() && KeepsNumbers(**translation)) continue;
    one->is_renumbered_ = true;
    has_renumbered_ = true;
  }
}

}  // namespace quern::internal
