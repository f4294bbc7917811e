#include "routes.h"

#include <chrono>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "quern/http.h"
#include "quern/quern.h"
#include "quern/runtime/history.h"
#include "quern/runtime/random.h"

namespace site {

using namespace std::chrono_literals;
using quern::Context;
using quern::HttpCall;
using quern::HttpReply;
using quern::Status;
using quern::StatusOr;

// ---- Todo-Backend

struct Todo {
  static constexpr std::string_view kQuernRequired = "title";
  std::string title = {};
  bool completed = false;
  int32_t order = 0;
  std::string url = {};
};
struct Find {
  int32_t id = 0;
};
struct Patch {
  int32_t id = 0;
  std::optional<std::string> title = {};
  std::optional<bool> completed = {};
  std::optional<int32_t> order = {};
};
struct Remove {
  int32_t id = 0;
};
struct List {
  std::optional<bool> completed = {};
};
struct Clear {};
struct TodosApi : quern::Protocol<Todo(Todo), Todo(Find), Todo(Patch), void(Remove),
                                  std::vector<Todo>(List), void(Clear)> {
  static constexpr std::string_view kKind = "todos";
};

struct Todos : quern::Grain<TodosApi> {
  struct All {
    std::map<int32_t, Todo> by_id = {};
    int32_t last = 0;
  };

  StatusOr<Todo> On(Todo todo) {
    todo.url += std::to_string(++all->last);
    return all.SaveThen(all->by_id[all->last] = todo);
  }
  StatusOr<Todo> On(const Find& find) {
    if (!all->by_id.contains(find.id)) return absl::NotFoundError("no such todo");
    return all->by_id[find.id];
  }
  StatusOr<Todo> On(const Patch& patch) {
    if (!all->by_id.contains(patch.id)) return absl::NotFoundError("no such todo");
    Todo& todo = all->by_id[patch.id];
    todo = {patch.title.value_or(todo.title), patch.completed.value_or(todo.completed),
            patch.order.value_or(todo.order), todo.url};
    return all.SaveThen(todo);
  }
  Status On(const Remove& remove) { return all.SaveThen(all->by_id.erase(remove.id)).status(); }
  std::vector<Todo> On(const List& list) {
    std::vector<Todo> todos;
    for (const auto& [id, todo] : all->by_id) {
      if (list.completed.value_or(todo.completed) == todo.completed) todos.push_back(todo);
    }
    return todos;
  }
  Status On(const Clear&) {
    all->by_id.clear();
    return all.Save();
  }

  quern::State<All> all{this};
};

StatusOr<HttpReply> AddTodo(const HttpCall& call, Context& context) {
  StatusOr<Todo> todo = quern::FromJson<Todo>(call.body);
  if (!todo.ok()) return todo.status();
  const std::string list(call.Parameter("key"));
  todo->url = "http://" + std::string(call.Header("host")) + call.path + "/";
  return quern::JsonReply(context.Grain<TodosApi>(list).Ask(*todo), 201);
}

// ---- A login

struct Begin {
  std::string user = {};
};
struct End {};
struct WhoIs {};
struct SessionApi : quern::Protocol<void(Begin), void(End), std::string(WhoIs)> {
  static constexpr std::string_view kKind = "session";
};
struct Session : quern::Grain<SessionApi> {
  Status On(const Begin& begin) { return user.SaveThen(*user = begin.user).status(); }
  Status On(const End&) { return user.Clear(); }
  StatusOr<std::string> On(const WhoIs&) {
    if (user->empty()) return absl::UnauthenticatedError("log in again");
    return *user;
  }
  quern::State<std::string> user{this};
};

bool IsPasswordOf(const std::string& user, std::string_view password) {
  return !user.empty() && password == user + "'s";
}
std::string NewSecret() { return std::to_string(quern::SystemRandom().Next()); }

StatusOr<HttpReply> LogIn(const HttpCall& call, Context& context) {
  const std::string user(call.Parameter("user"));
  if (user.empty()) return absl::InvalidArgumentError("send a form with user and password");
  if (!IsPasswordOf(user, call.Parameter("password")))
    return absl::UnauthenticatedError("wrong password");
  const std::string session = NewSecret();
  if (Status begun = context.Grain<SessionApi>(session).Ask(Begin{user}); !begun.ok()) return begun;
  return HttpReply{
      .status = 303, .headers = {{"Location", "/"}}, .cookies = {{"session", session, 24h}}};
}

StatusOr<HttpReply> LogOut(const HttpCall& call, Context& context) {
  if (Status ended = context.Grain<SessionApi>(call.Cookie("session")).Ask(End{}); !ended.ok())
    return ended;
  return HttpReply{.status = 204, .cookies = {{"session", "", 0s}}};
}

// ---- A chat

enum class Mood : uint8_t { kCalm, kLoud };
struct Say {
  static constexpr std::string_view kQuernRequired = "text";
  std::string text = {};
  Mood mood = Mood::kCalm;
  int16_t times = 1;
};
struct Forget {
  uint32_t up_to = 0;
};
struct Said {
  std::string text = {};
  Mood mood = Mood::kCalm;
  int64_t number = 0;
};
struct Noted {};  // is not exposed
struct RoomApi : quern::Protocol<Said(Say), void(Forget)> {
  static constexpr std::string_view kKind = "room";
};
struct Room : quern::Grain<RoomApi> {
  StatusOr<Said> On(const Say& say) {
    for (int i = 0; i < std::min<int>(say.times, 1000); ++i)
      history.Record(*last = {say.text, say.mood, last->number + 1});
    if (say.mood == Mood::kLoud) history.Record(Noted{});
    return say.times == 1 ? last.ReplyWhenSaved(*last) : last.SaveThen(*last);
  }
  Status On(const Forget& forget) {
    history.DeleteUpTo(forget.up_to);
    return last.Save();
  }
  quern::State<Said> last{this};
  quern::History<Said, Noted> history{this};
};

// Says the same twice, and passes the parameters on into its reply.
StatusOr<HttpReply> Probe(const HttpCall& call, Context& context) {
  const std::string text(call.Parameter("text"));
  if (text == "throw") throw std::runtime_error("oops");
  if (text == "unavailable") return absl::UnavailableError("no");
  if (Status waited = context.Sleep(text == "wait" ? 1h : 0h); !waited.ok()) return waited;
  for (int i = 0; i < 2 && !call.Parameter("room").empty(); ++i) {
    if (const auto said = context.Grain<RoomApi>(call.Parameter("room")).Ask(Say{text}); !said.ok())
      return said.status();
  }
  const std::string_view header = call.Parameter("header");
  return HttpReply{.body = call.caller + "|" + call.subject + "|" +
                           std::string(call.Parameter("rest")) + "|" + call.Cookie("text") + "|" +
                           call.body,
                   .headers = {{std::string(header.empty() ? "X-Text" : header),
                                std::string(call.Parameter("value"))}},
                   .cookies = {{"text", text}}};
}

void AddRoutes(quern::ClusterNodeOptions& options) {
  options.kinds.push_back(quern::KindOf<Todos>({.keep_replies = 1h}));
  options.kinds.push_back(quern::KindOf<Session>());
  const quern::ClusterNodeOptions set =
      quern::ClusterNode::FromEnvironment(options).value_or(options);
  if (!set.control_plane.starts_with("nats") || !set.state_store.empty()) {  // NATS keeps no events
    options.kinds.push_back(quern::KindOf<Room>({.keep_replies = 1h, .keep_events = true}));
    options.kinds.push_back(
        quern::KindOf<Room>({.kind = "vault",
                             .filters = {std::make_shared<quern::GrainFilter>()},
                             .keep_events = true}));
  }
  const std::vector<quern::Exposed> routes = {
      quern::ExposeRoute<TodosApi, List>("GET /lists/{key}/todos"),
      quern::ExposeRoute<TodosApi, Patch>("PATCH /lists/{key}/todos/{id}"),
      quern::ExposeRoute<TodosApi, Remove>("DELETE /lists/{key}/todos/{id}"),
      quern::ExposeRoute<TodosApi, List>("GET /my/todos", {.key_is_caller = true}),
      quern::ExposeRoute("POST /lists/{key}/todos", AddTodo),
      quern::ExposeRoute<TodosApi, Find>("GET /lists/{key}/todos/{id}"),
      quern::ExposeRoute<TodosApi, Clear>("DELETE /lists/{key}/todos"),
      quern::ExposeRoute("POST /login", LogIn, {.is_public = true}),
      quern::ExposeRoute("POST /logout", LogOut),
      quern::ExposeRoute("POST /probe/{rest...}", Probe),
      quern::ExposeRoute<RoomApi, Say>("POST /v1/rooms/{key}",
                                       {.status = 201, .summary = "Says \"something\""}),
      quern::ExposeRoute<RoomApi, Say>("POST /v1/rooms/hook",
                                       {.key = "hooks", .ignores_unknown_fields = true}),
      // clang-format off
      quern::Expose<RoomApi, Forget>(),
      quern::ExposeHistory<RoomApi, Said>(),
      quern::ExposeHistory<RoomApi, Said>("vault"),
      quern::ExposeRoute("GET /hello/{name}", [](const quern::HttpCall& call, quern::Context&) {
        return quern::HttpReply{.body = "Hello, " + std::string(call.Parameter("name"))};
      })
      // clang-format on
  };
  options.http.expose.insert(options.http.expose.end(), routes.begin(), routes.end());
}

void TrustProxy(quern::ClusterNodeOptions& options) {
  options.http.authenticate = [](const quern::HttpCall& call) -> quern::StatusOr<std::string> {
    const std::string user(call.Header("x-user"));  // set by a proxy that has checked it
    if (user.empty()) return absl::UnauthenticatedError("who are you?");
    const bool is_own = call.topic.empty() ? call.grain.key == user
                                           : call.topic == "totals." + quern::TopicLevel(user);
    if (!is_own) return absl::PermissionDeniedError("this is not yours");
    return user;
  };
}

void UseSessions(quern::ClusterNodeOptions& options) {
  options.http.authenticate = [](const quern::HttpCall& call) -> quern::StatusOr<std::string> {
    const std::string session = call.Cookie("session");
    if (session.empty()) return absl::UnauthenticatedError("log in first");
    quern::StatusOr<std::string> user = call.system->Grain<SessionApi>(session).Ask(WhoIs{});
    const bool is_own = call.route == "GET /my/todos" || call.route == "POST /logout" ||
                        call.grain.key == user.value_or("");
    if (user.ok() && !is_own) return absl::PermissionDeniedError("this is not yours");
    return user;
  };
}

}  // namespace site
