#include "port/exposed_api.h"

#include <algorithm>
#include <span>
#include <utility>

#include <absl/strings/str_cat.h>

#include "json/typed_values.h"
#include "port/live_script.h"
#include "quern/channel/topic_name.h"
#include "text/text.h"

namespace quern::http {
namespace {

Status CannotExpose(const std::string& why) {
  return absl::InvalidArgumentError("cannot expose " + why);
}

Status CheckExposedKind(const std::string& kind) {
  if (Status valid = GrainId(kind, "key").Validate(); !valid.ok()) return valid;
  if (kind != "topics" && !kind.starts_with("quern.")) return absl::OkStatus();
  return CannotExpose("the kind " + kind + ": that name is reserved");
}

// These three are for operators, so they are exposed only by name.
bool SteersWorkflow(const std::string& type) {
  return type == "quern.CancelWorkflow" || type == "quern.RetryWorkflow" ||
         type == "quern.DescribeWorkflow";
}

Status AddMessages(const internal::ExposedPart& part, std::vector<ExposedMessage>& messages) {
  if (Status valid = CheckExposedKind(part.name); !valid.ok()) return valid;
  for (const internal::WireEntry& entry : std::span(part.wire->entries, part.wire->count)) {
    const std::string type(entry.type_name());
    const bool is_listed = std::ranges::count(part.messages, entry.signature->message_type) != 0;
    const bool is_own = type.starts_with("quern.") && type != "quern.AwaitResult";
    if (!is_listed && (!part.messages.empty() || is_own)) continue;
    const std::string subject = type + " of " + part.name + ": ";
    if (is_own && !SteersWorkflow(type)) return CannotExpose(subject + "it is Quern's own message");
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

// Returns what is wrong with a route, or "".
std::string MistakeOf(const ExposedRoute& route) {
  const RouteOptions& options = route.options();
  if (options.status != 0 && (options.status < 200 || options.status > 299))
    return "its status must be from 200 to 299";
  if (!route.message.has_value()) {
    if (route.part->function == nullptr) return "its function is null";
    const bool has_options_of_message =
        !options.key.empty() || options.key_is_caller || options.ignores_unknown_fields;
    return has_options_of_message ? "key, key_is_caller and ignores_unknown_fields are for "
                                    "messages; a function has FromJson()"
                                  : "";
  }
  std::vector<std::string> names = route.pattern.parameters();
  if (std::erase(names, "key") + !options.key.empty() + options.key_is_caller != 1)
    return "name its grain in one way: by {key} in the path, or by the option key or key_is_caller";
  if (options.key_is_caller && options.is_public) return "a public route has no caller";
  if (const Status valid = GrainId(route.part->name, options.key).Validate();
      !options.key.empty() && !valid.ok())
    return std::string(valid.message());
  for (const std::string& name : names) {
    if (!route.message->request.HasField(name))
      return route.message->name + " has no field " + name;
  }
  return "";
}

}  // namespace

Status ExposedApi::AddRoute(const Exposed& part) {
  const std::string subject = "the route \"" + CleanText(*part->route, 200) + "\": ";
  StatusOr<PathPattern> pattern = PathPattern::Parse(*part->route);
  if (!pattern.ok()) return CannotExpose(subject + std::string(pattern.status().message()));
  ExposedRoute route{part, *std::move(pattern)};
  if (part->wire != nullptr) {
    std::vector<ExposedMessage> messages;
    if (Status added = AddMessages(*part, messages); !added.ok()) return added;
    route.message = std::move(messages.front());
  }
  if (const std::string mistake = MistakeOf(route); !mistake.empty())
    return CannotExpose(subject + mistake);
  for (const ExposedRoute& other : routes_) {
    if (other.pattern.TakesSameRequests(route.pattern))
      return CannotExpose(subject + "\"" + *other.part->route + "\" takes the same requests");
  }
  const auto later = std::ranges::find_if(
      routes_, [&](const ExposedRoute& other) { return route.pattern.Precedes(other.pattern); });
  routes_.insert(later, std::move(route));
  return absl::OkStatus();
}

Status ExposedApi::AddHistory(const internal::ExposedPart& part) {
  if (Status valid = CheckExposedKind(part.name); !valid.ok()) return valid;
  for (const internal::ExposedEvent& event : part.events) {
    StatusOr<PlainJson> json = PlainJson::For(event.form);
    if (!json.ok()) return json.status();
    histories_[part.name].events.push_back(
        {event, event.type.substr(event.type.rfind('.') + 1), *std::move(json)});
  }
  return absl::OkStatus();
}

Status ExposedApi::Add(const Exposed& part) {
  if (part == nullptr) return CannotExpose("a null pointer");
  if (part->route.has_value()) return AddRoute(part);
  if (part->wire != nullptr) return AddMessages(*part, kinds_[part->name]);
  if (!part->events.empty()) return AddHistory(*part);
  if (part->subscribe != nullptr) {
    topics_.push_back(part);
    return ValidateTopicPattern(part->name);
  }
  if (!part->name.starts_with('/') || part->name.starts_with("/v1/") ||
      part->name == "/openapi.json" || !files_.emplace(part->name, part).second) {
    return CannotExpose("the file " + part->name +
                        ": its path must begin with /, and must not be taken or below /v1/");
  }
  return absl::OkStatus();
}

StatusOr<ExposedApi> ExposedApi::Of(const std::vector<Exposed>& parts) {
  ExposedApi api;
  for (const Exposed& part : parts) {
    if (Status added = api.Add(part); !added.ok()) return added;
  }
  if (!api.topics_.empty())
    api.files_.emplace(kLiveScriptPath, ExposeFile(kLiveScriptPath, LiveScript()));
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

}  // namespace quern::http
