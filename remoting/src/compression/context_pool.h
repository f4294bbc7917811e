// A pool of the working memory of a compression library, which costs more to set up than a frame
// costs to compress. It holds as many contexts as threads have used at the same time.
//
// Thread-safe.

#ifndef QUERN_REMOTING_SRC_COMPRESSION_CONTEXT_POOL_H_
#define QUERN_REMOTING_SRC_COMPRESSION_CONTEXT_POOL_H_

#include <memory>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>

#include "base/short_lock.h"

namespace quern::remoting {

template <typename Context>
class ContextPool {
 public:
  struct GiveBack {
    ContextPool* pool;
    void operator()(Context* context) const {
      const ShortLock::Holder lock(pool->lock_);
      pool->idle_.emplace_back(context);
    }
  };
  using Borrowed = std::unique_ptr<Context, GiveBack>;

  // Returns the context that was used last, or a new one. The pool must outlive the result.
  Borrowed Borrow() {
    std::unique_ptr<Context> context = TakeIdle();
    if (context == nullptr) context = std::make_unique<Context>();
    return Borrowed(context.release(), GiveBack{this});
  }

 private:
  std::unique_ptr<Context> TakeIdle() {
    const ShortLock::Holder lock(lock_);
    if (idle_.empty()) return nullptr;
    std::unique_ptr<Context> context = std::move(idle_.back());
    idle_.pop_back();
    return context;
  }

  ShortLock lock_;
  std::vector<std::unique_ptr<Context>> idle_ ABSL_GUARDED_BY(lock_);
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_COMPRESSION_CONTEXT_POOL_H_
