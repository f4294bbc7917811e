#include "service/exposed_api.h"

#include <algorithm>
#include <span>
#include <utility>

#include <absl/strings/str_cat.h>

#include "base/text.h"
#include "json/typed_values.h"
#include "quern/channel/topic_name.h"

namespace quern::admin {
namespace {

Status CannotExpose(const std::string& why) {
  return absl::InvalidArgumentError("cannot expose " + why);
}

}  // namespace

Status ExposedApi::AddProtocol(const internal::ExposedPart& part) {
  if (Status valid = GrainId(part.name, "key").Validate(); !valid.ok()) return valid;
  if (part.name == "topics" || part.name.starts_with("quern.")) {
    return CannotExpose("the kind " + part.name + ": that name is reserved");
  }
  std::vector<ExposedMessage>& messages = kinds_[part.name];
  for (const internal::WireEntry& entry : std::span(part.wire->entries, part.wire->count)) {
    const std::string type(entry.type_name());
    const bool is_listed = std::ranges::count(part.messages, entry.signature->message_type) != 0;
    if (!is_listed && (!part.messages.empty() || type.starts_with("quern."))) continue;
    const std::string subject = type + " of " + part.name + ": ";
    if (type.starts_with("quern.")) return CannotExpose(subject + "it is Quern's own message");
    StatusOr<PlainJson> request = PlainJson::For(entry.message_form);
    StatusOr<PlainJson> reply = PlainJson::For(entry.reply_form);
    if (!request.ok() || !reply.ok()) return request.ok() ? reply.status() : request.status();
    for (const internal::JsonShape* shape : {request->shape(), reply->shape()}) {
      if (shape == nullptr || !shape->HasRefs()) continue;
      return CannotExpose(subject +
                          "it or its reply has a Ref; list the other messages in Expose<>");
    }
    std::string name = type.substr(type.rfind('.') + 1);
    const auto is_namesake = [&](const ExposedMessage& other) {
      return IsSameName(other.name, name);
    };
    if (std::ranges::any_of(messages, is_namesake)) {
      return CannotExpose(subject + "another exposed message has the name " + name);
    }
    messages.push_back(
        {std::move(name), part.wire, &entry, *std::move(request), *std::move(reply)});
  }
  if (!messages.empty()) return absl::OkStatus();
  return CannotExpose(part.name + ": it has only messages in the namespace quern");
}

StatusOr<ExposedApi> ExposedApi::Of(const std::vector<Exposed>& parts) {
  ExposedApi api;
  for (const Exposed& part : parts) {
    if (part == nullptr) return CannotExpose("a null pointer");
    if (part->wire != nullptr) {
      if (Status added = api.AddProtocol(*part); !added.ok()) return added;
    } else if (part->subscribe != nullptr) {
      if (Status valid = ValidateTopicPattern(part->name); !valid.ok()) return valid;
      api.topics_.push_back(part);
    } else if (!part->name.starts_with('/') || part->name.starts_with("/v1/") ||
               part->name == "/openapi.json" || !api.files_.emplace(part->name, part).second) {
      return CannotExpose("the file " + part->name +
                          ": its path must begin with /, and must not be taken or below /v1/");
    }
  }
  return api;
}

StatusOr<const ExposedMessage*> ExposedApi::FindMessage(std::string_view kind,
                                                        std::string_view name) const {
  std::vector<std::string> names;
  const auto messages = kinds_.find(kind);
  if (messages == kinds_.end()) {
    for (const auto& known : kinds_) names.push_back(known.first);
    const std::string shown = CleanText(kind, 100);
    return absl::NotFoundError("no kind \"" + shown + "\" is exposed: " + Choices(shown, names));
  }
  for (const ExposedMessage& message : messages->second) {
    if (message.name == name || IsSameName(message.name, name)) return &message;
  }
  for (const ExposedMessage& message : messages->second) names.push_back(message.name);
  const std::string shown = CleanText(name, 100);
  return absl::NotFoundError(absl::StrCat(messages->first, " exposes no message \"", shown,
                                          "\": ", Choices(shown, names)));
}

StatusOr<size_t> ExposedApi::FindTopic(const std::string& topic) const {
  const bool is_topic = ValidateTopic(topic).ok();
  std::vector<std::string> patterns;
  for (const Exposed& part : topics_) {
    if (part->name == topic || (is_topic && TopicMatches(part->name, topic)))
      return patterns.size();
    patterns.push_back(part->name);
  }
  const std::string shown = CleanText(topic, 100);
  return absl::NotFoundError("no topic \"" + shown + "\" is exposed: " + Choices(shown, patterns));
}

const internal::ExposedPart* ExposedApi::FindFile(std::string_view path) const {
  const auto file = files_.find(path);
  return file == files_.end() ? nullptr : file->second.get();
}

}  // namespace quern::admin
