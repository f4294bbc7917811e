// The messages, routes, topics, histories and files that the HTTP port serves, by their names. Immutable.

#ifndef QUERN_HTTP_SRC_PORT_EXPOSED_API_H_
#define QUERN_HTTP_SRC_PORT_EXPOSED_API_H_

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "json/plain_json.h"
#include "port/path_pattern.h"
#include "quern/http.h"
#include "quern/runtime/grain.h"

namespace quern::http {

struct ExposedMessage {
  std::string name;  // in the path
  const internal::WireTable* table;
  const internal::WireEntry* entry;
  PlainJson request;
  PlainJson reply;
};

struct ExposedRoute {
  const RouteOptions& options() const { return part->options; }

  Exposed part;
  PathPattern pattern;
  std::optional<ExposedMessage> message = {};  // none: it has a function
};

struct ExposedHistory {
  struct Event {
    internal::ExposedEvent stored;
    std::string name;  // without its namespaces
    PlainJson json;
  };

  std::vector<Event> events;
};

class ExposedApi {
 public:
  using Kinds = std::map<std::string, std::vector<ExposedMessage>, std::less<>>;

  //   INVALID_ARGUMENT  Something is exposed twice, has an invalid name, or must not be exposed.
  static StatusOr<ExposedApi> Of(const std::vector<Exposed>& parts);

  const Kinds& kinds() const { return kinds_; }
  const std::vector<Exposed>& topics() const { return topics_; }
  const std::vector<ExposedRoute>& routes() const {
    return routes_;
  }  // the first that fits is taken
  const std::map<std::string, ExposedHistory, std::less<>>& histories() const { return histories_; }

  // Return NOT_FOUND with the names that there are.
  StatusOr<const ExposedMessage*> FindMessage(std::string_view kind, std::string_view name) const;
  // Returns the index of the first pattern that is `topic`, or that selects it.
  StatusOr<size_t> FindTopic(const std::string& topic) const;

  // Returns null if there is none.
  const internal::ExposedPart* FindFile(std::string_view path) const;

 private:
  Status Add(const Exposed& part);
  Status AddRoute(const Exposed& part);
  Status AddHistory(const internal::ExposedPart& part);

  Kinds kinds_;
  std::vector<Exposed> topics_;
  std::vector<ExposedRoute> routes_;
  std::map<std::string, ExposedHistory, std::less<>> histories_;
  std::map<std::string, Exposed, std::less<>> files_;
};

// `kind` is null if this node does not host it.
inline bool RequiresKey(const GrainOptions* kind, const ExposedMessage& message) {
  return kind != nullptr && std::ranges::count(kind->require_keys, message.entry->type_name()) != 0;
}

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_PORT_EXPOSED_API_H_
