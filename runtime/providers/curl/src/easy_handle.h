// Owners of libcurl's handles. Owner only.

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_EASY_HANDLE_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_EASY_HANDLE_H_

#include <curl/curl.h>

#include <memory>
#include <string>

#include "quern/fetch.h"

namespace quern::fetch {

// A pool of connections beside that of the multi handle, for which null stands. It is shared
// because it must outlive each handle that uses it. Its end closes its connections.
using Pool = std::shared_ptr<CURLSH>;

// Returns null if libcurl lacks memory.
Pool NewPool();

// An easy handle with the options that decide where it connects.
class EasyHandle {
 public:
  EasyHandle(const std::string& url, const FetchOptions& options, Pool pool);
  EasyHandle(const EasyHandle&) = delete;
  EasyHandle& operator=(const EasyHandle&) = delete;

  template <typename Value>
  void Set(CURLoption option, Value value) {
    is_set_ = is_set_ && curl_easy_setopt(get(), option, value) == CURLE_OK;
  }
  void AddHeader(const std::string& line);
  // Returns false if libcurl has lacked memory, or has refused an option.
  bool is_set() const { return is_set_; }

  CURL* get() const { return handle_.get(); }
  const Pool& pool() const { return pool_; }

  // Returns true if libcurl has described an error.
  bool has_error_text() const { return error_[0] != 0; }
  std::string ErrorText(CURLcode code) const;

 private:
  const Pool pool_;
  char error_[CURL_ERROR_SIZE] = {};
  std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers_{nullptr, curl_slist_free_all};
  const std::unique_ptr<CURL, void (*)(CURL*)> handle_{curl_easy_init(), curl_easy_cleanup};
  bool is_set_ = handle_ != nullptr;
};

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_EASY_HANDLE_H_
