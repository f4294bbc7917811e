// Parses the command line of `flights`.
//
//   Command command = ParseCommandLine({"demo", "--rows", "20000"});
//   if (auto* stop = std::get_if<StopHere>(&command)) { ..print stop->text..; return stop->code; }
//
// Prints nothing, and depends only on its arguments.

#ifndef QUERN_SAMPLES_FLIGHTS_OPTIONS_H_
#define QUERN_SAMPLES_FLIGHTS_OPTIONS_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace flights {

inline constexpr int kExitOk = 0;
inline constexpr int kExitFailure = 1;
inline constexpr int kExitUsage = 2;
inline constexpr int kExitInterrupted = 130;

// "us-west/node-1"
struct NodeName {
  std::string datacenter;
  std::string node;

  std::string ToString() const { return datacenter + "/" + node; }
  auto operator<=>(const NodeName&) const = default;
};

// Returns nullopt if `text` does not have the form DATACENTER/NODE.
std::optional<NodeName> ParseNodeName(std::string_view text);

// Returns the names of `nodes` nodes per datacenter, those in the west first.
std::vector<NodeName> NodeNames(int nodes);

struct DemoOptions {
  std::string data_path;
  std::string airports_path;
  int nodes = 2;  // in each datacenter
  double border_west = 95;
  uint64_t row_limit = 0;  // 0 for all rows
  bool strict = false;
  bool json = false;
  bool keep = false;  // keep the folder of the run
  bool tls = false;   // encrypt the connections between processes
  bool no_kill = false;
  std::optional<NodeName> kill;
  std::optional<NodeName> pause;
  std::string compression = "auto";  // as in quern::remoting::WireOptions
  bool attach = false;               // use the cluster of `quern dev` instead of starting one
};

// The options of a node that `quern dev` starts.
struct ServeOptions {
  std::string airports_path;
  double border_west = 95;
};

// The options with which the launcher starts a node process.
struct NodeProcessOptions {
  NodeName name;
  std::string nats_url;
  std::string global_nats_url;
  std::string airports_path;
  double border_west = 95;
  int lease_divisor = 1;
  std::string key_file{};  // empty: connections are not encrypted
  int control_fd = -1;
  std::string compression = "auto";
  std::string nats_token_file{};
};

// The result if the program ends here: help for standard output (code 0), or an error for standard
// error.
struct StopHere {
  int code = kExitOk;
  std::string text;
};

using Command = std::variant<DemoOptions, NodeProcessOptions, ServeOptions, StopHere>;

// Parses the arguments, without the program's own name. `data_folder` contains the default data.
Command ParseCommandLine(std::vector<std::string> arguments, const std::string& data_folder);

// Returns arguments that ParseCommandLine() converts back to `options`.
std::vector<std::string> ToArguments(const NodeProcessOptions& options);

// Returns the candidate that is most similar to `word`, if at most a third of it has to be edited.
std::optional<std::string> DidYouMean(std::string_view word,
                                      const std::vector<std::string>& candidates);

}  // namespace flights

#endif  // QUERN_SAMPLES_FLIGHTS_OPTIONS_H_
