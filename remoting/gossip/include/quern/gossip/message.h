// The values of messaging: a Payload that is sent, a Message that was received, and the replies to a
// request. A payload is any type that has a Codec (quern/runtime/codec.h), or text.
//
// A Message is thread-safe, and may outlive its Gossip. The other types are plain values.

#ifndef QUERN_GOSSIP_MESSAGE_H_
#define QUERN_GOSSIP_MESSAGE_H_

#include <chrono>
#include <cstddef>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "quern/gossip/filter.h"
#include "quern/gossip/member.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

// StatusOr<T>, or Status for void.
template <typename T>
using Outcome = std::conditional_t<std::is_void_v<T>, Status, StatusOr<T>>;

// StatusOr<Payload> asks whether it converts to Payload while it is still being defined. Clang
// refuses to look for its codec then.
template <typename T>
inline constexpr bool kIsStatusOr = false;
template <typename T>
inline constexpr bool kIsStatusOr<absl::StatusOr<T>> = true;

// An encoded value with the name of its type. Values convert to it where one is expected.
class Payload {
 public:
  Payload() = default;  // the reply of a handler that returns nothing
  template <typename M>
    requires(!std::is_same_v<M, Payload> && !std::is_array_v<M> && !kIsStatusOr<M> && HasCodec<M>)
  Payload(const M& message) : Payload(Of(message)) {}
  Payload(std::string_view text) : Payload(Raw(TypeOf<std::string>(), std::string(text))) {}
  Payload(const char* text) : Payload(std::string_view(text)) {}

  // Returns a payload of bytes that are encoded already.
  static Payload Raw(std::string_view type, std::string bytes, ::quern::internal::Sign sign = {}) {
    Payload payload;
    payload.type_ = type;
    payload.bytes_ = std::move(bytes);
    payload.sign_ = sign;
    return payload;
  }

  // Encodes a value whose type need not have a name, such as a std::vector as a reply.
  template <typename T>
  static Payload Of(const T& value) {
    Payload payload = Raw(TypeOf<T>(), {});
    payload.valid_ = ::quern::internal::EncodeBytes(value, &payload.bytes_) &&
                     ::quern::internal::CheckEnumsIn<T>(payload.bytes_).ok();
    if constexpr (std::is_integral_v<T>)
      payload.sign_ = ::quern::internal::SignBeside(::quern::internal::SignOf<T>(), payload.bytes_);
    return payload;
  }

  // Returns the name of T on the wire, or "" if it has none.
  template <typename T>
  static std::string_view TypeOf() {
    if constexpr (HasCodec<T>) return Codec<T>::kName;
    return {};
  }

  // Decodes the value.
  //   INVALID_ARGUMENT  It has another type. The message names both.
  //   DATA_LOSS         Its bytes are malformed, or it is a number that T cannot hold.
  template <typename T>
  StatusOr<T> As() const {
    if (Status same = CheckType(TypeOf<T>()); !same.ok()) return same;
    if (sign_.has_value()) {
      Status fits = ::quern::internal::CheckSign(sign_, ::quern::internal::SignOf<T>(), bytes_);
      if (!fits.ok()) return fits;
    }
    T value{};
    if (Status read = Codec<T>::Decode(bytes_, &value); !read.ok()) return read;
    return value;
  }

  template <HasCodec M>
  bool Is() const {
    return type_ == TypeOf<M>();
  }
  const std::string& type() const { return type_; }
  const std::string& bytes() const { return bytes_; }
  ::quern::internal::Sign sign() const { return sign_; }  // for Raw()
  // Returns false if the value was nested too deeply, or has an enum whose name is unknown (codec.h).
  bool valid() const { return valid_; }

 private:
  Status CheckType(std::string_view expected) const;

  std::string type_ = "void";
  std::string bytes_;
  ::quern::internal::Sign sign_;
  bool valid_ = true;
};

class ReplySlot;

class Message {
 public:
  Message(std::shared_ptr<const Member> from, Payload payload, std::shared_ptr<ReplySlot> slot)
      : from_(std::move(from)), payload_(std::move(payload)), slot_(std::move(slot)) {}

  const Member& from() const { return *from_; }
  const Payload& payload() const { return payload_; }
  bool is_request() const { return slot_ != nullptr; }

  // Answer a request with a value or an error, now or later. If all copies of the message are
  // destroyed without an answer, the caller gets ABORTED. They never wait.
  //   FAILED_PRECONDITION  The message is not a request, or has been answered.
  Status Reply(Payload reply = {}) const { return Answer(std::move(reply)); }
  Status Fail(const Status& error) const { return error.ok() ? Reply() : Answer(error); }

 private:
  Status Answer(StatusOr<Payload> answer) const;

  std::shared_ptr<const Member> from_;
  Payload payload_;
  std::shared_ptr<ReplySlot> slot_;  // shared by the copies, of which one answers
};

// The members that a message goes to: a list of ids, or the live peers that a filter or a group
// selects. Only a list can include the sender.
class Recipients {
 public:
  Recipients() = default;  // all live peers
  Recipients(std::vector<MemberId> ids) : choice_(std::move(ids)) {}
  Recipients(std::initializer_list<MemberId> ids) : choice_(std::vector(ids)) {}
  Recipients(const std::vector<Member>& members);
  Recipients(Filter filter) : choice_(std::move(filter)) {}
  template <std::predicate<const Member&> F>
  Recipients(F test) : choice_(Filter(std::move(test))) {}
  template <typename G>
    requires requires(const G& group) { group.filter(); }
  Recipients(const G& group) : choice_(group.filter()) {}

  const std::variant<Filter, std::vector<MemberId>>& choice() const { return choice_; }

 private:
  std::variant<Filter, std::vector<MemberId>> choice_;
};

inline const Recipients kAllPeers;

// The outcome of a call for one of its recipients.
template <typename T>
struct PeerOutcome {
  Member member;  // only its id, if it is unknown
  Outcome<T> outcome;
};

struct CallOptions {
  // Bounds the wait for a quorum and for replies, together.
  Duration timeout = std::chrono::seconds(5);
  // Waits for a quorum first, and fails with UNAVAILABLE if there is none within the timeout.
  bool require_quorum = false;
  // False lets Send() and SendToMany() use a datagram, which may be lost or overtaken.
  bool reliable = true;
  // Members that a call to many or to all leaves out.
  std::vector<MemberId> except{};
  // RequestMany() returns after this many successful replies. 0: it waits for all.
  size_t enough = 0;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_MESSAGE_H_
