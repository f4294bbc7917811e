// The subjects of streams. A leaf link hides the API of another JetStream domain, but passes on the subjects of its
// streams (nats-server, server/leafnode.go, addLeafNodeConnection), so two streams with the same subjects would both
// store each record. In a domain, the subjects of a new stream therefore begin with STREAM@DOMAIN instead of STREAM.
// That first token is the stream's root, and it stays as it was created.
//
// The rest of the store writes STREAM, which StreamRoots replaces in each request. For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_SUBJECTS_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_SUBJECTS_H_

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "jetstream_format.h"

namespace quern::jetstream {

// Returns the root of a stream that is created in `domain`, which may be empty.
std::string RootIn(std::string_view domain, const std::string& stream);

class StreamRoots {
 public:
  // Notes the root of a stream that is about to be created.
  void Choose(const std::string& stream, std::string_view domain);

  // Notes the root in a stream's configuration, which may be empty.
  void Learn(std::string_view config);

  std::string Of(const std::string& stream) const;

  // Return the subject and the payload with which a request is sent. Only a payload for the API changes.
  std::string Subject(const std::string& subject) const;
  std::string Payload(std::string_view subject, const std::string& payload) const;

  // Returns OK if a stream with this configuration keeps the records of `stream`, as CheckStreamSettings() does.
  Status Check(const Resource& stream, std::string_view config) const;

 private:
  void Set(const std::string& stream, std::string root);

  std::map<std::string, std::string, std::less<>> roots_;  // that differ from their streams' names
};

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_SUBJECTS_H_
