#include "tools/dev/node.h"

#include <signal.h>

#include <algorithm>
#include <utility>

#include "tools/dev/limits.h"
#include "tools/output/text.h"

namespace quern::tools::dev {
namespace {

constexpr size_t kTabColumns = 8;

// Returns the length of the colour code (ECMA-48, SGR) with which `text` begins, or 0.
size_t ColourCodeBytes(std::string_view text) {
  if (!text.starts_with("\x1b[")) return 0;
  const size_t end = text.find_first_not_of("0123456789;", 2);
  return end != text.npos && text[end] == 'm' ? end + 1 : 0;
}

// Returns a line of a program's output without colours, and with spaces for tabs.
std::string PlainLine(std::string_view line) {
  std::string plain;
  while (!line.empty()) {
    const size_t colour = ColourCodeBytes(line);
    if (line.front() == '\t') {
      plain.append(kTabColumns - plain.size() % kTabColumns, ' ');
    } else if (colour == 0) {
      plain += line.front();
    }
    line.remove_prefix(std::max<size_t>(colour, 1));
  }
  return Printable(plain);
}

}  // namespace

StatusOr<std::unique_ptr<Node>> Node::Create(Options options, Janitor& janitor, Console& console) {
  StatusOr<Port> admin = Port::Reserve();
  if (!admin.ok()) return admin.status();
  StatusOr<Port> http = Port::Reserve(options.http_port);
  if (!http.ok()) return http.status();
  std::optional<Port> listen;
  if (options.address.empty()) {
    StatusOr<Port> port = Port::Reserve();
    if (!port.ok()) return port.status();
    options.address = listen.emplace(*std::move(port)).address();
  }
  auto& variables = options.setting.variables;
  variables["QUERN_NODE"] = options.name.node;
  variables["QUERN_LISTEN"] = options.address;
  variables["QUERN_ADMIN_LISTEN"] = admin->address();
  variables["QUERN_ADMIN_WRITABLE"] = "yes";
  variables["QUERN_HTTP_LISTEN"] = http->address();
  return std::unique_ptr<Node>(new Node(std::move(options), *std::move(admin), *std::move(http),
                                        std::move(listen), janitor, console));
}

Node::Node(Options options, Port admin, Port http, std::optional<Port> listen, Janitor& janitor,
           Console& console)
    : options_(std::move(options)),
      admin_(std::move(admin)),
      http_(std::move(http)),
      listen_(std::move(listen)),
      janitor_(janitor),
      console_(console) {}

Status Node::Start() {
  auto process = Process::Start(options_.command, options_.setting, janitor_);
  if (!process.ok()) return process.status();
  process_ = *std::move(process);
  ready_ = killed_ = stopped_ = false;
  last_line_.clear();
  return absl::OkStatus();
}

void Node::Kill() {
  if (has_process()) killed_ = true;
  Signal(SIGKILL);
}

void Node::Stop() {
  stopped_ = true;
  Signal(SIGTERM);
  Signal(SIGCONT);
}

void Node::Signal(int signal) {
  if (has_process()) process_->Signal(signal);
}

void Node::Poll() {
  if (!has_process()) return;
  const std::optional<std::string> ending = process_->Ending();
  std::string prefix = name().ToString();
  prefix.resize(std::max(prefix.size(), options_.name_width), ' ');
  for (const std::string& line : process_->ReadLines()) {
    const std::string text = PlainLine(line);
    console_.Print(prefix + " | " + text + "\n");
    if (!text.empty()) last_line_ = text;
  }
  if (!ending) {
    if (!ready_ && admin_.PollGet("/ready?exclude=datacenter_not_drained") == 200) {
      ready_ = true;
      serves_http_ = http_.IsOpen();
    }
    return;
  }
  ending_ = *ending;
  process_.reset();
  if (ready_ && !killed_ && !stopped_) {
    console_.Print("quern dev: " + name().ToString() + " has ended with " + ending_ + "\n");
  }
}

bool Node::PollConnected() {
  connected_ = connected_ || state() != State::kRunning ||
               admin_.PollGet("/api/v1/overview?timeout_ms=3000").has_value();
  return connected_;
}

Node::State Node::state() const {
  if (!has_process()) return killed_ ? State::kKilled : State::kEnded;
  if (process_->is_paused()) return State::kPaused;
  return ready_ ? State::kRunning : State::kStarting;
}

Status Node::EarlyEnd() const {
  return absl::FailedPreconditionError(
      name().ToString() +
      (ready_ ? " has ended with " + ending_ + " during the start"
              : " has ended with " + ending_ + " before it was ready") +
      (last_line_.empty() ? "; it wrote nothing" : "; its last line was: " + last_line_));
}

Status Node::NotReady() const {
  return absl::DeadlineExceededError(name().ToString() + " is not ready after " +
                                     DurationText(kReadyTimeout) + ": " + admin_url() +
                                     "/ready does not answer with 200. The program has to start a "
                                     "quern::ClusterNode that reads the environment");
}

std::string StateText(Node::State state) {
  switch (state) {
    case Node::State::kStarting:
      return "starting";
    case Node::State::kRunning:
      return "running";
    case Node::State::kPaused:
      return "paused";
    case Node::State::kKilled:
      return "killed";
    case Node::State::kEnded:
      break;
  }
  return "ended";
}

}  // namespace quern::tools::dev
