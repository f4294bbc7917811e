// Finds the hooks of an actor or grain class that the runtime would never call, so that a spawn or Host() can
// refuse the class. Users never include this header. Constants only.

#ifndef QUERN_RUNTIME_INTERNAL_HOOK_MISTAKE_H_
#define QUERN_RUNTIME_INTERNAL_HOOK_MISTAKE_H_

#include <string_view>
#include <type_traits>

#include "quern/runtime/status.h"

namespace quern {
class Context;
}

namespace quern::internal {

struct HookNames {
  int OnStart, OnStop, OnActivate, OnDeactivate;
};
// A name that T has, whatever its access and its type, is ambiguous here.
template <typename T>
struct WithHookNames : T, HookNames {};

// Defines kShowsNAME<T>, which is true if T has one public member NAME, and kHasNAME<T>, which is true if it has
// any. A final class shows only the first sort. The requires-expressions of g++ 12 may ignore access control.
#define QUERN_HOOK(name)                                                  \
  template <typename T, typename = void>                                  \
  inline constexpr bool kShows##name = false;                             \
  template <typename T>                                                   \
  inline constexpr bool kShows##name<T, decltype(void(&T::name))> = true; \
  template <typename T>                                                   \
  inline constexpr bool kHas##name = kShows##name<T>;                     \
  template <typename T>                                                   \
    requires(!std::is_final_v<T>)                                         \
  inline constexpr bool kHas##name<T> = !kShows##name<WithHookNames<T>>;
QUERN_HOOK(OnStart)
QUERN_HOOK(OnStop)
QUERN_HOOK(OnActivate)
QUERN_HOOK(OnDeactivate)
#undef QUERN_HOOK

template <typename A>
inline constexpr bool kTakesOnStart =
    requires(A& a, Context& context) { a.OnStart(context); } || requires(A& a) { a.OnStart(); };
template <typename A>
inline constexpr bool kTakesOnStop =
    requires(A& a, Context& context) { a.OnStop(context); } || requires(A& a) { a.OnStop(); };

// These two return what is wrong with the hooks of a class, or nothing.
template <typename A>
constexpr std::string_view ActorHookMistake() {
  if (kHasOnActivate<A>) return "an actor's OnActivate is never called: name it OnStart";
  if (kHasOnDeactivate<A>) return "an actor's OnDeactivate is never called: name it OnStop";
  if (kHasOnStart<A> && !kTakesOnStart<A>)
    return "its OnStart cannot be called: make it public, with a Context& or no parameter";
  if (kHasOnStop<A> && !kTakesOnStop<A>)
    return "its OnStop cannot be called: make it public, with a Context& or no parameter";
  return {};
}

// An override may be private, so only a public member is known to hide the virtual one.
template <typename G>
constexpr std::string_view GrainHookMistake() {
  if (kHasOnStart<G>) return "a grain's OnStart is never called: override Status OnActivate()";
  if (kHasOnStop<G>)
    return "a grain's OnStop is never called: override void OnDeactivate(const Status&)";
  if constexpr (kShowsOnActivate<G>) {
    if (!std::is_convertible_v<decltype(&G::OnActivate), Status (G::*)()>)
      return "its OnActivate is never called: declare it as Status OnActivate() override";
  }
  if constexpr (kShowsOnDeactivate<G>) {
    if (!std::is_convertible_v<decltype(&G::OnDeactivate), void (G::*)(const Status&)>)
      return "its OnDeactivate is never called: declare it as void OnDeactivate(const Status&) "
             "override";
  }
  return {};
}

// Returns the INVALID_ARGUMENT for a class with such a mistake.
Status RefuseHooks(std::string_view class_name, std::string_view mistake);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_HOOK_MISTAKE_H_
