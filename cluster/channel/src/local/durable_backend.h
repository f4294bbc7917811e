// A DurableBackend serves the ends that were opened with DeliveryMode::kDurable. It uses them as the
// network uses other ends (local/seam.h), but each of them stands alone: nothing passes between them
// within the process. An outlet arrives with SetReceivers(1) already called.
//
// Thread-safe. The hub holds no lock during these calls.

#ifndef QUERN_CHANNEL_SRC_LOCAL_DURABLE_BACKEND_H_
#define QUERN_CHANNEL_SRC_LOCAL_DURABLE_BACKEND_H_

#include <memory>

#include "local/seam.h"
#include "quern/runtime/status.h"

namespace quern::channel {

class DurableBackend {
 public:
  virtual ~DurableBackend() = default;

  // These run within Channels::Send() and Receive(), which return their errors.
  virtual Status AddOutlet(std::shared_ptr<Outlet> outlet) = 0;
  virtual Status AddInlet(std::shared_ptr<Inlet> inlet) = 0;

  // Finishes or gives back all values that it has taken, and drops its ends. Called once.
  virtual void Stop() = 0;
};

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_DURABLE_BACKEND_H_
