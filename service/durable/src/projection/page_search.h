// A PageSearch finds the rows of one page of a query. Stored JSON has U+FFFD for a zero byte or one that is not
// UTF-8, and clamps far times, so a store may misplace such a state or leave it out. The search judges those states by
// their decoded values (docs/internals/stores.md).
//
// For a single fiber or thread, which Run() suspends.

#ifndef QUERN_DURABLE_SRC_PROJECTION_PAGE_SEARCH_H_
#define QUERN_DURABLE_SRC_PROJECTION_PAGE_SEARCH_H_

#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "projection/query_plan.h"

namespace quern::projection {

class PageSearch {
 public:
  struct Store {
    std::function<StatusOr<internal::JsonRows>(const internal::JsonQuery&)> find;
    // Returns the JsonStyle::kExact of a state, or "" if it is no row.
    std::function<StatusOr<std::string>(const internal::JsonRow&)> exact_json;
    std::vector<std::vector<std::string>> indexes;  // the fields of each
  };

  PageSearch(const QueryPlan& plan, Store store) : plan_(plan), store_(std::move(store)) {}

  // Returns the rows with their exact places. Fails as the functions of the store do.
  StatusOr<internal::JsonRows> Run() &&;

 private:
  // Offers the rows of a query. If it has the order of the plan, it ends once the page is complete.
  Status Read(internal::JsonQuery query, bool is_ordered);
  Status Offer(internal::JsonRow row);
  // Sorts the rows, and drops those beyond the page. Returns true if the page is full.
  bool Trim();

  // Offers the states whose text in `field` the store may have put on the wrong side of one of `bounds`.
  Status ReadMisplaced(const internal::JsonField& field, const std::vector<std::string>& bounds);
  bool IsIndexed(const internal::JsonField& field) const;
  // Returns true if a stored text has U+FFFD directly after a beginning of one of `bounds`.
  StatusOr<bool> HasNearMiss(const internal::JsonField& field,
                             const std::vector<std::string>& bounds) const;

  const QueryPlan& plan_;
  const Store store_;
  internal::JsonRows page_;
  std::set<std::string> taken_;  // the keys of all rows that have been in page_
};

}  // namespace quern::projection

#endif  // QUERN_DURABLE_SRC_PROJECTION_PAGE_SEARCH_H_
