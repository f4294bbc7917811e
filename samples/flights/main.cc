// The command line of the flights sample. README.md says where to start reading.

#include <CLI/CLI.hpp>

#include <algorithm>
#include <format>
#include <iostream>
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "flights/commands.h"

namespace flights {
namespace {

constexpr char kUsage[] =
    R"(Two datacenters on one machine: counts real flights per airport, kills a node on the way, checks every number.

Usage: flights demo [options]
       flights serve [--airports FILE] [--border DEG]     a node for `quern dev`

Examples
  flights demo                                  all of January 2001, kills the node with most grains half way
  flights demo --rows 20000 --json              a short run, the result as one JSON document
  flights demo --pause us-east/node-2           stops a node instead and wakes it up too late: its writes are refused

  quern dev --dcs us-west,us-east --rtt 80ms -- flights serve
  quern dev exec -- flights demo --attach       in another terminal: counts on that cluster
)";

struct HelpFormatter : CLI::Formatter {
  std::string make_usage(const CLI::App*, std::string) const override { return kUsage; }
  std::string make_option_opts(const CLI::Option* option) const override {
    return " " + option->get_option_text();
  }
};

// Accepts only digits, and drops leading zeros. CLI11 would read -1 as a large number, and 010 as 8.
std::string ToDecimal(std::string text) {
  if (text.empty() || text.size() > 18 || text.find_first_not_of("0123456789") != text.npos) {
    throw CLI::ValidationError("\"" + text + "\" is not a whole number of 0 or more");
  }
  return std::to_string(std::stoull(text));
}

// Adds the options of the command to `app`, which stores their values in `o`.
void Declare(CLI::App& app, bool serve, Options& o) {
  const auto add = [&app](const char* name, const char* type, auto& value, const char* help) {
    return app.add_option(name, value, help)->option_text(type);
  };
  const auto group = [&app](const char* name) { app.option_defaults()->group(name); };

  group("Input");
  add("--airports", "FILE", o.airports_path, "where the airports are (default airports.csv)");
  add("--border", "DEG", o.border_west,
      "airports further west live in us-west, degrees (default 95)")
      ->check(CLI::Range(-180.0, 180.0));
  if (serve) return;
  add("--data", "FILE", o.data.path,
      "flights file: CSV, also .csv.zst or .csv.gz (default flights-2001-01.csv.zst)");
  add("--rows", "N", o.data.row_limit, "only the first N rows, 0 for all (default 0)")
      ->transform(ToDecimal);
  app.add_flag("--strict", o.data.strict, "stop at the first malformed row");

  group("Datacenters");
  add("--nodes", "N", o.nodes, "node processes in each datacenter, 1 to 8 (default 2)")
      ->transform(ToDecimal)
      ->check(CLI::Range(1, 8));
  app.add_flag("--tls", o.tls, "encrypt the connections between all processes, with a new key");
  add("--compress", "NAME", o.compression,
      "zstd, brotli, gzip or none; auto is zstd between datacenters without TLS (default auto)")
      ->transform(CLI::IsMember({"zstd", "brotli", "gzip", "none", "auto"}, CLI::ignore_case));
  app.add_flag("--attach", o.attach, "use the cluster of `quern dev`");

  group("Failure");
  add("--kill", "DC/NODE", o.kill, "the node to kill half way (default: the one with most grains)");
  app.add_flag("--no-kill", o.no_kill, "kill nothing")->excludes("--kill");
  add("--pause", "DC/NODE", o.pause, "stop this node instead, wake it once its grains have moved")
      ->excludes("--kill", "--no-kill");
  app.get_option("--attach")->excludes("--nodes", "--tls", "--compress", "--pause");

  group("Output");
  app.add_flag("--json", o.json, "the result as JSON on standard output");
  app.add_flag("--keep", o.keep, "keep the folder of the run: logs, control planes' data");
}

// Returns the Levenshtein distance.
size_t EditDistance(const std::string& a, const std::string& b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), 0);
  for (const char letter : a) {
    size_t diagonal = row[0]++;
    for (size_t i = 1; i < row.size(); ++i) {
      const size_t replaced = diagonal + (letter == b[i - 1] ? 0 : 1);
      diagonal = std::exchange(row[i], std::min({replaced, row[i] + 1, row[i - 1] + 1}));
    }
  }
  return row.back();
}

std::string Unknown(const char* what, const std::string& word,
                    const std::vector<std::string>& known) {
  const auto distance = [&word](const std::string& other) { return EditDistance(word, other); };
  const std::string nearest = std::ranges::min(known, {}, distance);
  return std::format("unknown {} \"{}\".", what, word) +
         (distance(nearest) <= 2 ? " Did you mean \"" + nearest + "\"?" : "");
}

// Returns the mistake that CLI11 has left for this program to explain, or "".
std::string FindMistake(const CLI::App& app, const Options& options) {
  if (const std::vector<std::string> rest = app.remaining(); !rest.empty()) {
    if (!rest[0].starts_with('-')) return "unexpected argument \"" + rest[0] + "\".";
    std::vector<std::string> names;
    for (const CLI::Option* option : app.get_options()) names.push_back(option->get_name());
    return Unknown("option", rest[0].substr(0, rest[0].find('=')), names);
  }
  const std::vector<std::string> nodes = NodeNames(options.nodes);
  for (const auto& [flag, node] : {std::pair("--kill", options.kill), {"--pause", options.pause}}) {
    if (node.empty() || std::ranges::contains(nodes, node)) continue;
    if (options.attach && node.contains('/')) continue;  // only `quern dev` knows its nodes
    return std::format("{} {}: no such node; with --nodes {} they are {} to {}.", flag, node,
                       options.nodes, nodes.front(), nodes.back());
  }
  return "";
}

int WrongUsage(const std::string& what) {
  std::cerr << "flights: " << what << "  See: flights demo --help\n";
  return kExitUsage;
}

int Run(const std::string& command, int argc, char** argv) {
  Options options;
  options.data.path = FLIGHTS_DATA_DIR "/flights-2001-01.csv.zst";
  options.airports_path = FLIGHTS_DATA_DIR "/airports.csv";
  CLI::App app;
  app.formatter(std::make_shared<HelpFormatter>())->allow_extras();
  Declare(app, command == "serve", options);
  app.set_help_flag("-h,--help", "this text")->group("Output");
  try {
    if (command == "help" || command == "--help" || command == "-h") throw CLI::CallForHelp();
    app.parse(argc, argv);
  } catch (const CLI::CallForHelp& help) {
    return app.exit(help);
  } catch (const CLI::ParseError& error) {
    return WrongUsage(std::string(error.what()) + ".");
  }
  if (command != "demo" && command != "serve") {
    return WrongUsage(Unknown("command", command, {"demo", "serve", "help"}));
  }
  if (const std::string mistake = FindMistake(app, options); !mistake.empty()) {
    return WrongUsage(mistake);
  }
  if (command == "demo") return RunDemo(options);

  const quern::Status served = Serve(options);
  if (!served.ok()) std::cerr << "flights: " << served.message() << "\n";
  return served.ok() ? kExitOk : kExitFailure;
}

}  // namespace

}  // namespace flights

int main(int argc, char** argv) {
  if (argc < 2) return flights::WrongUsage("a command is missing: flights demo.");
  return flights::Run(argv[1], argc - 1, argv + 1);
}
