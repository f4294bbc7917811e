// Lookups finds the addresses of hosts for all transfers that wait for them. libcurl would use a thread
// per transfer, and either join or leak it when the transfer ends (CURLOPT_QUICK_EXIT). Here each origin
// has one lookup, which outlasts its transfers, so that a slow answer still serves later ones.
//
// A lookup is a handle that may open no socket. So libcurl chooses between the names of the host and of
// a proxy, and keeps the answer in the cache of the multi handle.
//
// Owner only.

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_LOOKUPS_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_LOOKUPS_H_

#include <curl/curl.h>

#include <deque>
#include <list>
#include <memory>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "quern/fetch.h"
#include "quern/support/curl_handle.h"
#include "transfer.h"

namespace quern::fetch {

class Lookups {
 public:
  // Both must outlive it.
  Lookups(CURLM* multi, const FetchOptions& options);
  // Ends the transfers that wait, and does not wait for the threads.
  ~Lookups();
  Lookups(const Lookups&) = delete;
  Lookups& operator=(const Lookups&) = delete;

  void Add(const std::shared_ptr<Transfer>& transfer);
  void Remove(const std::shared_ptr<Transfer>& transfer);

  // Takes the result of a lookup's handle. Returns the transfers that continue, and ends the others.
  std::vector<std::shared_ptr<Transfer>> End(CURL* handle, CURLcode code);

 private:
  using Queue = std::list<std::string>;
  struct Lookup {
    std::string host;
    std::unordered_set<std::shared_ptr<Transfer>> transfers;
    std::unique_ptr<support::CurlHandle> handle;
    Queue* queue = nullptr;  // null once it has begun
    Queue::iterator place;
  };

  void BeginQueued();
  void Begin(std::string origin);
  void Remember(const std::string& host);

  CURLM* const multi_;
  const FetchOptions& options_;
  const support::CurlPool pool_ =
      support::NewCurlPool();  // no transfer waits for the connections that lookups pretend
  std::unordered_map<std::string, Lookup> lookups_;  // by origin
  std::unordered_map<CURL*, std::string> running_;
  Queue of_new_hosts_;
  Queue of_known_hosts_;
  std::unordered_set<std::string> known_;
  std::deque<std::string> known_by_age_;
};

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_LOOKUPS_H_
