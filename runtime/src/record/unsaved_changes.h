// UnsavedChanges decides whether the end of an activation saves the record (docs/internals/stores.md). It
// notes how the handlers since the last save have ended, and whether a part has changed. Owner only.
//
// A change of the value shows in its digest, which is compared with that of the last save. Telling
// the changes of single handlers apart would cost an encoding per message.

#ifndef QUERN_RUNTIME_SRC_RECORD_UNSAVED_CHANGES_H_
#define QUERN_RUNTIME_SRC_RECORD_UNSAVED_CHANGES_H_

namespace quern::internal {

class UnsavedChanges {
 public:
  // Begins after OnActivate, whose changes the next activation repeats.
  void Watch() {
    is_watching_ = true;
    is_spoiled_ = has_changed_part_ = follows_save_ = false;
  }
  // Gives up the changes for good, because they may be half made.
  void Spoil() { is_spoiled_ = true; }
  bool is_watching() const { return is_watching_ && !is_spoiled_; }

  void NoteSave() {
    has_changed_part_ = has_success_ = has_failure_ = has_left_change_ = has_later_success_ = false;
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
    has_later_success_ |= !failed && !follows_save_;
    has_left_change_ |= !failed && has_changed_part_;
    follows_save_ = false;
  }
  // Returns true if the end of a further handler that succeeds would change nothing.
  bool is_settled() const { return has_later_success_ && !has_changed_part_; }
  // Returns true if a handler has succeeded since the last save, and so may have acknowledged a change.
  bool has_success() const { return is_watching_ && has_success_; }
  // Likewise, but not the handler that has made the last save.
  bool has_later_success() const { return is_watching_ && has_later_success_; }
  // Say that it has, for certain.
  void NoteLeftChange() { has_left_change_ = true; }
  bool has_left_change() const { return has_success() && has_left_change_; }
  // Returns false if only failed handlers can have made or seen a change.
  bool MayBeKept() const { return is_watching() && (has_success_ || !has_failure_); }

 private:
  bool is_watching_ = false;
  bool is_spoiled_ = false;
  bool has_left_change_ = false;
  bool has_changed_part_ = false;
  bool follows_save_ = false;  // no handler has ended since the last save, and no part has changed
  bool has_success_ = false;   // of a handler that did not end with that save
  bool has_later_success_ = false;
  bool has_failure_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_UNSAVED_CHANGES_H_
