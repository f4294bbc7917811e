// While an ExclusiveSection lives, no other handler of a reentrant cell runs, even if its own handler waits.
// None begins, and one whose wait ends continues only afterwards. So a rollback undoes only the changes of its
// own handler.
//
// It belongs to the worker of the cell's turns.

#ifndef QUERN_RUNTIME_SRC_CELL_EXCLUSIVE_SECTION_H_
#define QUERN_RUNTIME_SRC_CELL_EXCLUSIVE_SECTION_H_

#include <vector>

#include "cell/mailbox_cell.h"

namespace quern::internal {

class ExclusiveSection {
 public:
  // The cell of `turn` is reentrant, and has no other section.
  explicit ExclusiveSection(const Turn& turn);
  ~ExclusiveSection();
  ExclusiveSection(const ExclusiveSection&) = delete;
  ExclusiveSection& operator=(const ExclusiveSection&) = delete;

  // Suspends while another handler of the turn's cell is in a section.
  static void Await(Turn& turn);

  // Returns true if another handler has continued nevertheless, after a long wait. It may hold a lock that the
  // section needs.
  bool is_broken() const { return is_broken_; }

 private:
  MailboxCell& cell_;
  const ScheduledTurn* const handler_;
  const bool holds_mailbox_;
  bool is_broken_ = false;
  std::vector<Waiter*> waiting_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CELL_EXCLUSIVE_SECTION_H_
