// The domains that a lookup appends to a short name, by the rules of resolv.conf(5).
//
// c-ares reads them too, but from 1.22 on ares_save_options() returns only what its caller has set.
// res_ninit() of the C library shows six domains at most.
//
// A value type.

#ifndef QUERN_GOSSIP_SRC_DISCOVERY_SEARCH_LIST_H_
#define QUERN_GOSSIP_SRC_DISCOVERY_SEARCH_LIST_H_

#include <optional>
#include <string>
#include <vector>

namespace quern::gossip {

class SearchList {
 public:
  struct Sources {
    std::string file = {};                         // the text of /etc/resolv.conf
    std::optional<std::string> local_domain = {};  // LOCALDOMAIN
    std::string options = {};                      // RES_OPTIONS
    std::string host_name = {};
  };

  // Reads the file, the environment and the host name. Blocks the thread.
  static SearchList OfThisMachine();

  explicit SearchList(const Sources& sources);

  // Returns the names that a search tries, in order. Returns none if `name` is not searched for.
  std::vector<std::string> FullNames(const std::string& name) const;

 private:
  void TakeOptions(const std::vector<std::string>& options);

  std::vector<std::string> domains_;
  int ndots_ = 1;  // a name with so many dots is first tried as it is
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_SEARCH_LIST_H_
