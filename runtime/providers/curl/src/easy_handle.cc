#include "easy_handle.h"

#include <utility>

namespace quern::fetch {

Pool NewPool() {
  Pool pool(curl_share_init(), curl_share_cleanup);
  if (curl_share_setopt(pool.get(), CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT) != CURLSHE_OK)
    return nullptr;
  return pool;
}

EasyHandle::EasyHandle(const std::string& url, const FetchOptions& options, Pool pool)
    : pool_(std::move(pool)) {
  Set(CURLOPT_URL, url.c_str());
  Set(CURLOPT_PROTOCOLS_STR, "http,https");
  Set(CURLOPT_NOSIGNAL, 1L);
  Set(CURLOPT_ERRORBUFFER, error_);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
  Set(CURLOPT_QUICK_EXIT, 1L);  // or else its removal joins the thread of its lookup
#endif
  if (pool_ != nullptr) Set(CURLOPT_SHARE, pool_.get());
  if (options.proxy.has_value()) {
    Set(CURLOPT_PROXY, options.proxy->c_str());
    Set(CURLOPT_NOPROXY, "");
  }
}

void EasyHandle::AddHeader(const std::string& line) {
  curl_slist* const all = curl_slist_append(headers_.get(), line.c_str());
  is_set_ = is_set_ && all != nullptr;
  if (headers_ != nullptr) return;
  headers_.reset(all);
  Set(CURLOPT_HTTPHEADER, all);
}

std::string EasyHandle::ErrorText(CURLcode code) const {
  return has_error_text() ? error_ : curl_easy_strerror(code);
}

}  // namespace quern::fetch
