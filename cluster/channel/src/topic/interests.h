// The patterns that a member subscribes to, as its metadata announces them.
//
// Owner only.

#ifndef QUERN_CHANNEL_SRC_TOPIC_INTERESTS_H_
#define QUERN_CHANNEL_SRC_TOPIC_INTERESTS_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quern::topic {

struct Interest {
  // The value of a key in the metadata: the length of the type, a colon, the type and the pattern.
  // With `processes`, it begins with a plus sign, that number and a colon; older members skip it then.
  std::string Encode() const;
  static std::optional<Interest> Decode(std::string_view text);

  std::string pattern;
  std::string type{};      // empty: any
  uint32_t processes = 0;  // above 0: so many subscribe to it, and they are in another datacenter

  friend auto operator<=>(const Interest&, const Interest&) = default;
};

// The interests of several processes.
class InterestSum {
 public:
  // An interest without `processes` counts as that of one.
  void Add(const Interest& interest);

  // Returns them in order and with their `processes`, or wider ones as OwnInterests::Announced() does.
  std::vector<Interest> Announced() const;

 private:
  std::map<Interest, uint32_t> processes_;
};

// The interests of the subscriptions in this process.
class OwnInterests {
 public:
  // These return true if Announced() may have changed.
  bool Add(const Interest& interest);
  bool Remove(const Interest& interest);
  bool Has(const Interest& interest) const { return exact_.counts.contains(interest); }

  // Returns the interests if they fit the limits. Otherwise it returns wider ones that cover them:
  // their first levels, or at last ">".
  std::vector<Interest> Announced() const;

 private:
  // Interests with the number of their users.
  struct Counted {
    bool Add(const Interest& interest);
    bool Remove(const Interest& interest);

    std::map<Interest, size_t> counts;
    size_t bytes = 0;
  };

  Counted exact_;
  Counted wide_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_INTERESTS_H_
