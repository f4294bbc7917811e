#include "route.h"

#include "quern/schedules.h"

namespace quern::storm {
namespace {

std::unique_ptr<Route> NewRoute(Stage& stage, const Stream& stream) {
  for (const auto make : {NewCallRoute, NewDeliveryRoute, NewWorkflowRoute, NewJobRoute}) {
    if (std::unique_ptr<Route> route = make(stage, stream)) return route;
  }
  return NewActorRoute(stage, stream);
}

}  // namespace

Routes NewRoutes(Stage& stage) {
  Routes routes;
  for (const Stream& stream : stage.ledger.plan.streams) routes.push_back(NewRoute(stage, stream));
  return routes;
}

Route& RouteOf(const Routes& routes, Feature feature) {
  return **std::ranges::find(routes, feature,
                             [](const auto& route) { return route->stream().feature; });
}

Kinds KindsOf(const Routes& routes, const Process& process) {
  Kinds kinds = {ProviderKind()};
  const auto needs_schedules = [](const auto& route) {
    return IsDurable(route->stream()) && route->stream().feature <= Feature::kReminder;
  };
  if (std::ranges::any_of(routes, needs_schedules)) kinds.push_back(SchedulesKind());
  for (const auto& route : routes) route->Host(process, kinds);
  return kinds;
}

}  // namespace quern::storm
