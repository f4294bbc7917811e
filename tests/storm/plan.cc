#include "plan.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <sstream>

namespace quern::storm {
namespace {

constexpr std::array<std::string_view, kFeatures> kFeatureNames = {
    "grain",        "stateless",     "relay",      "keyed",      "transaction", "workflow",
    "outbox",       "producer",      "reminder",   "projection", "topic",       "durable_topic",
    "queue",        "channel",       "work_pool",  "actor",      "child",       "router",
    "remote_actor", "remote_router", "named_actor"};

constexpr std::array<std::string_view, kEventKinds> kEventNames = {"deploy",
                                                                   "scale_out",
                                                                   "scale_in",
                                                                   "drain_node",
                                                                   "drain_datacenter",
                                                                   "clock_jump",
                                                                   "all_clocks_jump",
                                                                   "resize",
                                                                   "passivate",
                                                                   "throw",
                                                                   "poison",
                                                                   "impatient",
                                                                   "stash",
                                                                   "slow",
                                                                   "hang",
                                                                   "outage",
                                                                   "failing_start",
                                                                   "overload",
                                                                   "crash",
                                                                   "pause",
                                                                   "partition",
                                                                   "isolate",
                                                                   "store_faults",
                                                                   "crash_datacenter",
                                                                   "isolate_datacenter"};

template <typename Part>
std::string WriteFields(const Part& part) {
  std::string text;
  for (const auto& [name, member] : FieldsOf(part)) {
    if (part.*member == Part().*member) continue;
    text += " " + std::string(name) + "=" + std::to_string(part.*member);
  }
  return text + "\n";
}

template <typename Part>
bool ReadField(std::string_view word, Part& part) {
  for (const auto& [name, member] : FieldsOf(part)) {
    if (!word.starts_with(std::string(name) + "=")) continue;
    const char* const end = word.data() + word.size();
    const auto read = std::from_chars(word.data() + name.size() + 1, end, part.*member);
    return read.ec == std::errc() && read.ptr == end;
  }
  return false;
}

template <typename Enum, size_t N>
bool ReadName(std::string_view word, const std::array<std::string_view, N>& names, Enum& value) {
  const auto found = std::ranges::find(names, word);
  value = static_cast<Enum>(found - names.begin());
  return found != names.end();
}

}  // namespace

const Stream* Plan::Find(Feature feature) const {
  const auto found = std::ranges::find(streams, feature, &Stream::feature);
  return found == streams.end() ? nullptr : &*found;
}

const std::vector<Field<World>>& FieldsOf(const World&) {
  static const std::vector<Field<World>> kFields = {{"seed", &World::seed},
                                                    {"seconds", &World::seconds},
                                                    {"datacenters", &World::datacenters},
                                                    {"nodes", &World::nodes},
                                                    {"lease_s", &World::lease_s},
                                                    {"database", &World::database},
                                                    {"round_trip_ms", &World::round_trip_ms}};
  return kFields;
}

const std::vector<Field<Stream>>& FieldsOf(const Stream&) {
  static const std::vector<Field<Stream>> kFields = {
      {"variant", &Stream::variant},
      {"tells", &Stream::tells},
      {"callers", &Stream::callers},
      {"node", &Stream::node},
      {"period_ms", &Stream::period_ms},
      {"burst", &Stream::burst},
      {"keys", &Stream::keys},
      {"work_ms", &Stream::work_ms},
      {"timeout_ms", &Stream::timeout_ms},
      {"idle_ms", &Stream::idle_ms},
      {"deactivate_every", &Stream::deactivate_every},
      {"start_ms", &Stream::start_ms},
      {"stop_ms", &Stream::stop_ms},
      {"nested", &Stream::nested},
      {"reentrant", &Stream::reentrant},
      {"save_soon", &Stream::save_soon},
      {"eager", &Stream::eager},
      {"placement", &Stream::placement},
      {"scope", &Stream::scope},
      {"mailbox", &Stream::mailbox},
      {"width", &Stream::width}};
  return kFields;
}

const std::vector<Field<Event>>& FieldsOf(const Event&) {
  static const std::vector<Field<Event>> kFields = {{"at_ms", &Event::at_ms},
                                                    {"for_ms", &Event::for_ms},
                                                    {"node", &Event::node},
                                                    {"amount", &Event::amount}};
  return kFields;
}

std::string NameOf(Feature feature) {
  return std::string(kFeatureNames[static_cast<size_t>(feature)]);
}
std::string NameOf(EventKind kind) { return std::string(kEventNames[static_cast<size_t>(kind)]); }

std::string ToText(const Plan& plan) {
  std::string text = "world" + WriteFields(plan.world);
  for (const Stream& stream : plan.streams) {
    text += "stream " + NameOf(stream.feature) + WriteFields(stream);
  }
  for (const Event& event : plan.events) {
    text += "event " + NameOf(event.kind);
    if (ConcernsStream(event.kind)) text += " stream=" + NameOf(event.stream);
    text += WriteFields(event);
  }
  return text;
}

std::optional<Plan> PlanFromText(const std::string& text) {
  constexpr std::string_view kOfStream = "stream=";
  Plan plan;
  std::istringstream words(text);
  std::string part;
  for (std::string word; words >> word;) {
    bool is_known = true;
    if (word == "world") {
      part = word;
    } else if (word == "stream") {
      part = word;
      is_known =
          words >> word && ReadName(word, kFeatureNames, plan.streams.emplace_back().feature);
    } else if (word == "event") {
      part = word;
      is_known = words >> word && ReadName(word, kEventNames, plan.events.emplace_back().kind);
    } else if (part == "event" && word.starts_with(kOfStream)) {
      is_known = ReadName(word.substr(kOfStream.size()), kFeatureNames, plan.events.back().stream);
    } else if (part == "event") {
      is_known = ReadField(word, plan.events.back());
    } else if (part == "stream") {
      is_known = ReadField(word, plan.streams.back());
    } else {
      is_known = part == "world" && ReadField(word, plan.world);
    }
    if (!is_known) return std::nullopt;
  }
  return plan;
}

}  // namespace quern::storm
