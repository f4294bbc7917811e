#include "lookups.h"

#include <arpa/inet.h>

#include <ranges>
#include <utility>

#include "fetch_limits.h"

namespace quern::fetch {
namespace {

// libcurl 8.20 has added these, and a program may have been built with an older one, which refuses them.
// Its default of 20 threads would queue all names behind 10 slow ones.
constexpr auto kResolveThreadsMax = static_cast<CURLMoption>(CURLOPTTYPE_LONG + 20);
constexpr auto kQuickExit = static_cast<CURLMoption>(CURLOPTTYPE_LONG + 21);

// libcurl answers for these hosts without a thread.
bool NeedsNoNameServer(const std::string& host) {
  in_addr ignored{};
  return host.starts_with('[') || inet_pton(AF_INET, host.c_str(), &ignored) == 1 ||
         host == "localhost" || host.ends_with(".localhost");
}

curl_socket_t OpenNoSocket(void*, curlsocktype, curl_sockaddr*) { return CURL_SOCKET_BAD; }

}  // namespace

Lookups::Lookups(CURLM* multi, const FetchOptions& options) : multi_(multi), options_(options) {
  // A name takes a thread each for IPv4 and IPv6.
  curl_multi_setopt(multi_, kResolveThreadsMax, static_cast<long>(4 * kFetchLookupsMax));
  curl_multi_setopt(multi_, kQuickExit, 1L);
}

Lookups::~Lookups() {
  for (CURL* const handle : std::views::keys(running_)) curl_multi_remove_handle(multi_, handle);
  for (const Lookup& lookup : std::views::values(lookups_)) {
    for (const auto& transfer : lookup.transfers)
      transfer->End(transfer->Failure("the system has stopped"));
  }
}

void Lookups::Add(const std::shared_ptr<Transfer>& transfer) {
  const Origin& origin = transfer->origin();
  const auto [entry, is_new] = lookups_.try_emplace(origin.url);
  Lookup& lookup = entry->second;
  lookup.transfers.insert(transfer);
  if (!is_new) return;
  lookup.host = origin.host;
  if (NeedsNoNameServer(origin.host)) return Begin(origin.url);
  lookup.queue = known_.contains(origin.host) ? &of_known_hosts_ : &of_new_hosts_;
  lookup.place = lookup.queue->insert(lookup.queue->end(), origin.url);
  BeginQueued();
}

void Lookups::Remove(const std::shared_ptr<Transfer>& transfer) {
  const auto entry = lookups_.find(transfer->origin().url);
  if (entry == lookups_.end()) return;
  Lookup& lookup = entry->second;
  lookup.transfers.erase(transfer);
  if (!lookup.transfers.empty() || lookup.queue == nullptr) return;
  lookup.queue->erase(lookup.place);
  lookups_.erase(entry);
}

void Lookups::BeginQueued() {
  while (!of_known_hosts_.empty() && running_.size() < 2 * kFetchLookupsMax)
    Begin(of_known_hosts_.front());
  while (!of_new_hosts_.empty() && running_.size() < kFetchLookupsMax) Begin(of_new_hosts_.front());
}

void Lookups::Begin(std::string origin) {
  Lookup& lookup = lookups_.at(origin);
  if (lookup.queue != nullptr) std::exchange(lookup.queue, nullptr)->erase(lookup.place);
  lookup.handle = std::make_unique<support::CurlHandle>(origin, options_.proxy, pool_);
  support::CurlHandle& handle = *lookup.handle;
  handle.Set(CURLOPT_OPENSOCKETFUNCTION, &OpenNoSocket);
  handle.Set(CURLOPT_FRESH_CONNECT, 1L);
  handle.Set(CURLOPT_CONNECTTIMEOUT_MS, long{INT32_MAX});  // it counts until its thread ends
  if (handle.is_set() && curl_multi_add_handle(multi_, handle.get()) == CURLM_OK) {
    running_.emplace(handle.get(), std::move(origin));
    return;
  }
  for (const auto& transfer : lookup.transfers)
    transfer->End(transfer->Failure(curl_easy_strerror(CURLE_FAILED_INIT)));
  lookups_.erase(origin);
}

std::vector<std::shared_ptr<Transfer>> Lookups::End(CURL* handle, CURLcode code) {
  curl_multi_remove_handle(multi_, handle);
  const Lookup lookup = std::move(lookups_.extract(running_.extract(handle).mapped()).mapped());
  const bool is_found = code != CURLE_COULDNT_RESOLVE_HOST && code != CURLE_COULDNT_RESOLVE_PROXY;
  if (is_found) Remember(lookup.host);
  BeginQueued();
  if (is_found) return {lookup.transfers.begin(), lookup.transfers.end()};
  for (const auto& transfer : lookup.transfers)
    transfer->End(transfer->Failure(lookup.handle->ErrorText(code)));
  return {};
}

void Lookups::Remember(const std::string& host) {
  if (!known_.insert(host).second) return;
  known_by_age_.push_back(host);
  if (known_by_age_.size() <= kFetchKnownHostsMax) return;
  known_.erase(known_by_age_.front());
  known_by_age_.pop_front();
}

}  // namespace quern::fetch
