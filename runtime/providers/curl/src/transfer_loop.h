// A TransferLoop runs all transfers of a System on one thread, with libcurl's multi interface and epoll, so
// that an event costs the same however many transfers wait. Thread-safe; nothing suspends.

#ifndef QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRANSFER_LOOP_H_
#define QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRANSFER_LOOP_H_

#include <curl/curl.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "attempt.h"
#include "connections.h"
#include "lookups.h"
#include "quern/runtime/internal/fd.h"
#include "quern/runtime/system_service.h"
#include "transfer.h"
#include "trusted_cas.h"

namespace quern::fetch {

class TransferLoop final : public SystemService {
 public:
  explicit TransferLoop(System& /*system*/) {}

  // Fails as FetchWith() does.
  Status Configure(FetchOptions options);
  // A stub may still run when it is replaced.
  std::shared_ptr<const FetchOptions> options();

  // The caller shares the transfer, because either may end first. The first call starts the thread.
  Status Add(std::shared_ptr<Transfer> transfer);
  void Remove(std::shared_ptr<Transfer> transfer);

  void Stop() override;

 private:
  using Transfers = std::vector<std::shared_ptr<Transfer>>;

  static int OnSocket(CURL*, curl_socket_t socket, int what, void* self, void*);
  static int OnTimer(CURLM*, long milliseconds, void* self);

  Status Start() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Run();
  // Waits for one round of events. Returns false after Stop().
  bool Turn();
  // Returns false after Stop().
  bool TakeChanges();
  void Act(curl_socket_t socket, int events);
  void BeginAttempt(const std::shared_ptr<Transfer>& transfer);
  void EndAttempt(CURL* handle, CURLcode code);
  void WakeAfter(Duration pause, const std::shared_ptr<Transfer>& transfer);
  void Wake(const std::shared_ptr<Transfer>& transfer);
  void GiveUp(const std::shared_ptr<Transfer>& transfer, std::string_view why);
  const std::string& CaFileFor(const Origin& origin);

  absl::Mutex mutex_;
  std::shared_ptr<const FetchOptions> options_ ABSL_GUARDED_BY(mutex_) =
      std::make_shared<FetchOptions>();
  Transfers added_ ABSL_GUARDED_BY(mutex_);
  Transfers removed_ ABSL_GUARDED_BY(mutex_);
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  internal::Fd epoll_;
  internal::Fd changed_;  // an eventfd
  std::thread thread_;

  // Only the thread uses these.
  std::shared_ptr<const FetchOptions> final_options_;
  std::optional<TrustedCas> cas_;
  Connections connections_;
  std::unique_ptr<CURLM, CURLMcode (*)(CURLM*)> multi_{nullptr, curl_multi_cleanup};
  // A transfer is in one of these: it waits for a lookup, has an attempt, or pauses.
  std::optional<Lookups> lookups_;
  std::unordered_map<CURL*, std::unique_ptr<Attempt>> attempts_;
  std::unordered_map<const Transfer*, CURL*> handles_;
  std::multimap<Time, std::shared_ptr<Transfer>> wakes_;  // these may have ended
  Time timer_ = kNever;                                   // of libcurl
};

}  // namespace quern::fetch

#endif  // QUERN_RUNTIME_PROVIDERS_CURL_SRC_TRANSFER_LOOP_H_
