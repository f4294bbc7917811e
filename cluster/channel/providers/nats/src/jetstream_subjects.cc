#include "jetstream_subjects.h"

#include <utility>

#include <absl/strings/str_replace.h>
#include <boost/json/parse.hpp>

namespace quern::jetstream {

std::string RootIn(std::string_view domain, const std::string& stream) {
  return domain.empty() ? stream : stream + "@" + Token(domain);
}

void StreamRoots::Choose(const std::string& stream, std::string_view domain) {
  Set(stream, RootIn(domain, stream));
}

void StreamRoots::Learn(std::string_view config) {
  if (config.empty()) return;
  boost::system::error_code error;
  const boost::json::value settings = boost::json::parse({config.data(), config.size()}, error);
  const boost::json::value* const name = settings.find_pointer("/name", error);
  const boost::json::value* const subjects = settings.find_pointer("/subjects", error);
  if (name == nullptr || !name->is_string() || subjects == nullptr || !subjects->is_array()) return;
  const std::string stream = name->get_string().c_str();
  std::string root = stream;
  for (const boost::json::value& one : subjects->get_array()) {
    const std::string_view subject = one.is_string() ? one.get_string().c_str() : "";
    if (subject.starts_with(stream + "@")) root = subject.substr(0, subject.find('.'));
  }
  Set(stream, std::move(root));
}

void StreamRoots::Set(const std::string& stream, std::string root) {
  if (root == stream) {
    roots_.erase(stream);
  } else {
    roots_[stream] = std::move(root);
  }
}

std::string StreamRoots::Of(const std::string& stream) const {
  const auto found = roots_.find(stream);
  return found == roots_.end() ? stream : found->second;
}

std::string StreamRoots::Subject(const std::string& subject) const {
  const auto found = roots_.find(std::string_view(subject).substr(0, subject.find('.')));
  return found == roots_.end() ? subject : found->second + subject.substr(found->first.size());
}

// A request that names subjects has the stream as its last token. A stream's name has a hash, so no other text has it.
std::string StreamRoots::Payload(std::string_view subject, const std::string& payload) const {
  if (!subject.starts_with("$JS.API.")) return payload;
  const auto found = roots_.find(subject.substr(subject.rfind('.') + 1));
  if (found == roots_.end()) return payload;
  return absl::StrReplaceAll(payload, {{'"' + found->first + '.', '"' + found->second + '.'}});
}

Status StreamRoots::Check(const Resource& stream, std::string_view config) const {
  cluster::StreamUse use = stream.use.value_or(cluster::StreamUse());
  const std::string plain = std::exchange(use.subject, Subject(use.subject));
  if (plain != use.subject && config.find('"' + plain + '"') != config.npos) {
    return absl::FailedPreconditionError(
        "stream " + stream.name + " has the subject " + plain + " beside " + use.subject +
        ", so readers would miss records: keep only the one that it was created with (nats stream "
        "edit)");
  }
  return cluster::CheckStreamSettings(stream.name, config, use);
}

}  // namespace quern::jetstream
