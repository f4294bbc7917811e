// UnsavedChanges decides whether the end of an activation saves the record (docs/internals/record-parts.md). It
// notes how the handlers since the last save have ended, and whether a part has changed. Owner only.

#ifndef QUERN_RUNTIME_SRC_RECORD_UNSAVED_CHANGES_H_
#define QUERN_RUNTIME_SRC_RECORD_UNSAVED_CHANGES_H_

namespace quern::internal {

class UnsavedChanges {
 public:
  // Begins after OnActivate, whose changes the next activation repeats.
  void Watch() {
    is_watching_ = true;
    has_changed_part_ = follows_save_ = false;
  }
  // Gives up the changes for good, because they may be half made.
  void Spoil() { is_watching_ = false; }
  bool is_watching() const { return is_watching_; }

  void NoteSave() {
    has_changed_part_ = has_success_ = has_failure_ = false;
    follows_save_ = true;
  }
  void NotePartChange() {
    has_changed_part_ = true;
    follows_save_ = false;
  }
  bool has_changed_part() const { return has_changed_part_; }
  // For a rollback.
  void set_has_changed_part(bool has) { has_changed_part_ = has; }

  // `has_used_value`: a handler has got the value for writing since the last save.
  void NoteHandlerEnd(bool failed, bool has_used_value) {
    has_failure_ |= failed;
    has_success_ |= !failed && (has_used_value || !follows_save_);
    follows_save_ = false;
  }
  // Returns false if only failed handlers can have made or seen a change.
  bool MayBeKept() const { return is_watching_ && (has_success_ || !has_failure_); }

 private:
  bool is_watching_ = false;
  bool has_changed_part_ = false;
  bool follows_save_ = false;  // no handler has ended since the last save, and no part has changed
  bool has_success_ = false;   // of a handler that did not end with that save
  bool has_failure_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_UNSAVED_CHANGES_H_
