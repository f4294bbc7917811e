// The connections of one listener on one thread, and the bound on their number. Each operation takes constant
// time. Used on that thread only.

#ifndef QUERN_HTTP_SRC_SERVER_CONNECTION_SET_H_
#define QUERN_HTTP_SRC_SERVER_CONNECTION_SET_H_

#include <atomic>
#include <cstddef>
#include <list>
#include <memory>
#include <utility>

#include "server/http.h"

namespace quern::http {

class ConnectionSet {
 public:
  // A connection belongs to the set while it exists, unless MakeRoom() has closed it.
  class Member {
   public:
    explicit Member(ConnectionSet& set);
    virtual ~Member();
    Member(const Member&) = delete;
    Member& operator=(const Member&) = delete;

    // Neither function destroys a member before it returns.
    virtual void Close() = 0;
    virtual void Drain() = 0;

   protected:
    // Notes whether the connection waits for its client from now on, or for the server.
    void SetWaiting(bool waits);

   private:
    friend class ConnectionSet;

    void MoveTo(std::list<Member*>& list);

    ConnectionSet& set_;
    std::list<Member*>* list_;
    const std::list<Member*>::iterator place_;
  };

  // The references must outlive the calls of this object. `open` counts the connections on all threads.
  ConnectionSet(const HttpServerOptions& options, const HttpHandler& handler,
                std::shared_ptr<std::atomic<size_t>> open)
      : options_(options), handler_(handler), open_(std::move(open)) {}

  const HttpServerOptions& options() const { return options_; }
  const HttpHandler& handler() const { return handler_; }
  size_t size() const { return waiting_.size() + busy_.size(); }
  size_t busy() const { return busy_.size(); }

  // Closes the connection that has waited longest for its client, if there are too many. So idle and slow
  // clients can neither lock out a probe nor use up the descriptors of the node.
  bool MakeRoom();

  void Drain();
  bool drains() const { return drains_; }

 private:
  const HttpServerOptions& options_;
  const HttpHandler& handler_;
  std::list<Member*> waiting_;  // the one that has waited longest is first
  std::list<Member*> busy_;
  std::list<Member*> closed_;
  const std::shared_ptr<std::atomic<size_t>> open_;
  bool drains_ = false;
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_CONNECTION_SET_H_
