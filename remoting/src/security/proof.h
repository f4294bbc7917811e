// The key or the certificates by which a connection was authenticated, so that it can be judged again
// after the files have changed. Executor only.

#ifndef QUERN_REMOTING_SRC_SECURITY_PROOF_H_
#define QUERN_REMOTING_SRC_SECURITY_PROOF_H_

#include <memory>
#include <string>

#include "quern/remoting/transport.h"

namespace quern::remoting {

class Proof {
 public:
  enum class Standing {
    kCurrent,
    kOutdated,  // this side now dials with another key, or has a certificate of another CA
    kRevoked,   // this side would now refuse the peer
  };

  virtual ~Proof() = default;

  // Compares the proof with the current files.
  virtual Standing Check() = 0;

  // Names the key, or the CAs of both sides.
  virtual const std::string& id() const = 0;
  virtual bool is_key() const = 0;
};

// A Stream that is authenticated.
class Proved {
 public:
  // Returns the proof, once. It must not outlive the stream's Transport.
  virtual std::unique_ptr<Proof> TakeProof() = 0;

 protected:
  ~Proved() = default;
};

inline std::unique_ptr<Proof> TakeProof(Stream* stream) {
  auto* const proved = dynamic_cast<Proved*>(stream);
  return proved == nullptr ? nullptr : proved->TakeProof();
}

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_SECURITY_PROOF_H_
