// The connections of one listener, and the bounds on their number and their buffers. Each operation takes
// constant time. Used on the thread of the server only.

#ifndef QUERN_WEB_SRC_HTTP_CONNECTION_SET_H_
#define QUERN_WEB_SRC_HTTP_CONNECTION_SET_H_

#include <cstddef>
#include <list>

#include "http/http.h"

namespace quern::admin {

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
    // Notes the size of its buffers.
    void SetBuffered(size_t bytes);

   private:
    friend class ConnectionSet;

    void MoveTo(std::list<Member*>& list);

    ConnectionSet& set_;
    std::list<Member*>* list_;
    const std::list<Member*>::iterator place_;
    size_t buffered_ = 0;
  };

  // Both must outlive the calls of this object.
  ConnectionSet(const HttpServerOptions& options, const HttpHandler& handler)
      : options_(options), handler_(handler) {}

  const HttpServerOptions& options() const { return options_; }
  const HttpHandler& handler() const { return handler_; }
  size_t size() const { return waiting_.size() + busy_.size(); }
  size_t busy() const { return busy_.size(); }

  // Closes the connection that has waited longest for its client, if there are too many. So idle and slow
  // clients can neither lock out a probe nor use up the descriptors of the node.
  bool MakeRoom();

  // Returns true if the buffers leave room for a request of which so many bytes have come. A small
  // request is refused only at twice the limit, so that slow clients with large ones do not keep it out.
  bool HasRoomFor(size_t bytes) const;

  void Drain();
  bool drains() const { return drains_; }

 private:
  const HttpServerOptions& options_;
  const HttpHandler& handler_;
  std::list<Member*> waiting_;  // the one that has waited longest is first
  std::list<Member*> busy_;
  std::list<Member*> closed_;
  size_t buffered_ = 0;
  bool drains_ = false;
};

}  // namespace quern::admin

#endif  // QUERN_WEB_SRC_HTTP_CONNECTION_SET_H_
