// The client of peers_test.py: fetch_client CA_FILE PROXY CONNECTIONS_PER_HOST
//
// Each line "ID METHOD URL TIMEOUT_MS BODY_BYTES [HEADER VALUE]" begins a call, whose result is a line
// "end ID ..". The program has its own name server: a name in .test is 127.0.0.1, and all others are unknown.
// One that begins with "slow" is answered only after the line "answer".

#include <dlfcn.h>
#include <netdb.h>

#include <atomic>
#include <iostream>
#include <sstream>
#include <string>
#include <syncstream>
#include <thread>
#include <vector>

#include "quern/fetch.h"
#include "quern/runtime/system.h"

namespace {

std::atomic<bool> answers_slow_names;

void Say(const std::string& line) { std::osyncstream(std::cout) << line << std::endl; }

void Call(quern::System& system, const std::string& line) {
  std::istringstream words(line);
  std::string id;
  quern::FetchRequest request;
  int timeout_ms = 0;
  size_t body_bytes = 0;
  words >> id >> request.method >> request.url >> timeout_ms >> body_bytes;
  request.timeout = std::chrono::milliseconds(timeout_ms);
  request.body.assign(body_bytes, 'x');
  for (std::string name, value; words >> name >> value;) request.headers.emplace_back(name, value);
  const auto response = quern::Fetch(system, request);
  if (!response.ok()) return Say("end " + id + " " + response.status().ToString());
  Say("end " + id + " " + std::to_string(response->status) + " " + response->body +
      std::string(response->Header("link")));
}

}  // namespace

extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  const std::string host = name;
  if (hints->ai_family == AF_INET6) return EAI_NONAME;
  Say("lookup " + host);
  if (host.starts_with("slow")) answers_slow_names.wait(false);
  if (!host.ends_with(".test")) return EAI_NONAME;
  const auto real = reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  return real("127.0.0.1", service, hints, found);
}

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  quern::System system({.name = "client", .workers = 1});
  const quern::FetchOptions options{
      .ca_file = argv[1], .proxy = argv[2], .connections_per_host_max = std::stoi(argv[3])};
  if (!quern::FetchWith(options)(system).ok()) return 2;
  std::vector<std::jthread> calls;
  for (std::string line; std::getline(std::cin, line) && line != "stop";) {
    if (line == "answer") {
      answers_slow_names = true;
      answers_slow_names.notify_all();
    } else {
      calls.emplace_back(Call, std::ref(system), line);
    }
  }
}
