// CurlHandle owns an easy handle of libcurl, with its headers and the text of its last error. Owner only.

#ifndef QUERN_SUPPORT_CURL_HANDLE_H_
#define QUERN_SUPPORT_CURL_HANDLE_H_

#include <curl/curl.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace quern::support {

// A pool of connections beside that of the multi handle, for which null stands. It is shared
// because it must outlive each handle that uses it. Its end closes its connections.
using CurlPool = std::shared_ptr<CURLSH>;

// Returns null if libcurl lacks memory.
inline CurlPool NewCurlPool() {
  CurlPool pool(curl_share_init(), curl_share_cleanup);
  if (curl_share_setopt(pool.get(), CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT) != CURLSHE_OK)
    return nullptr;
  return pool;
}

class CurlHandle {
 public:
  // Without `proxy` the variables of the environment choose one. An empty one means none.
  CurlHandle(const std::string& url, const std::optional<std::string>& proxy, CurlPool pool)
      : pool_(std::move(pool)) {
    Set(CURLOPT_URL, url.c_str());
    Set(CURLOPT_PROTOCOLS_STR, "http,https");
    Set(CURLOPT_NOSIGNAL, 1L);
    Set(CURLOPT_ERRORBUFFER, error_);
    Set(CURLOPT_QUICK_EXIT, 1L);  // or else its removal joins the thread of its lookup
    if (pool_ != nullptr) Set(CURLOPT_SHARE, pool_.get());
    if (proxy.has_value()) {
      Set(CURLOPT_PROXY, proxy->c_str());
      Set(CURLOPT_NOPROXY, "");
    }
  }
  CurlHandle(const CurlHandle&) = delete;
  CurlHandle& operator=(const CurlHandle&) = delete;

  template <typename Value>
  void Set(CURLoption option, Value value) {
    is_set_ = is_set_ && curl_easy_setopt(get(), option, value) == CURLE_OK;
  }

  void AddHeader(const std::string& line) {
    curl_slist* const all = curl_slist_append(headers_.get(), line.c_str());
    is_set_ = is_set_ && all != nullptr;
    if (headers_ != nullptr) return;
    headers_.reset(all);
    Set(CURLOPT_HTTPHEADER, all);
  }

  // Returns false if libcurl has lacked memory, or has refused an option.
  bool is_set() const { return is_set_; }

  CURL* get() const { return handle_.get(); }
  const CurlPool& pool() const { return pool_; }

  // Returns true if libcurl has described an error.
  bool has_error_text() const { return error_[0] != 0; }
  std::string ErrorText(CURLcode code) const {
    return has_error_text() ? error_ : curl_easy_strerror(code);
  }

 private:
  const CurlPool pool_;
  char error_[CURL_ERROR_SIZE] = {};
  std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers_{nullptr, curl_slist_free_all};
  const std::unique_ptr<CURL, void (*)(CURL*)> handle_{curl_easy_init(), curl_easy_cleanup};
  bool is_set_ = handle_ != nullptr;
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_CURL_HANDLE_H_
