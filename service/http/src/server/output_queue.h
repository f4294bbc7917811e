// The bytes that a connection has yet to write: a buffer of its own, and then texts that it may share with
// others. Owner only.

#ifndef QUERN_HTTP_SRC_SERVER_OUTPUT_QUEUE_H_
#define QUERN_HTTP_SRC_SERVER_OUTPUT_QUEUE_H_

#include <cstddef>
#include <list>
#include <string>
#include <string_view>

#include "server/http.h"

namespace quern::http {

class OutputQueue {
 public:
  // Adds the head of a response, and its body unless `is_head`. The queue must be empty. `holder` pays for a
  // large body in `buffers`, which may be null.
  void AddResponse(HttpResponse& response, bool keeps_alive, bool is_head, Budget* buffers,
                   uint16_t holder);
  void Add(SharedText text);

  // Returns the next bytes, which stay valid until Consume(); none if it is empty.
  std::string_view Next();
  void Consume(size_t bytes);

  size_t size() const { return own_.size() + shared_bytes_ - written_; }
  // Returns the memory that it needs beside the texts.
  size_t overhead() const { return texts_.size() * 4 * sizeof(void*); }

 private:
  std::string own_;
  std::list<SharedText> texts_;
  size_t shared_bytes_ = 0;
  size_t written_ = 0;  // of own_, or of the first text if that is empty
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_OUTPUT_QUEUE_H_
