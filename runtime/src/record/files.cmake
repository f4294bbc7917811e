# The format of a record belongs to runtime_base, because stores and tools read it.
set(format_hdrs
    include/quern/runtime/internal/home_marks.h
    include/quern/runtime/internal/mark_table.h
    include/quern/runtime/internal/record_format.h
    include/quern/runtime/internal/row_store.h
    include/quern/runtime/internal/row_write.h
    include/quern/runtime/internal/scrub.h)
set(format_srcs src/record/mark_table.cc src/record/record_format.cc src/record/row_formats.cc)

# The record of an active grain belongs to the runtime.
set(record_hdrs
    include/quern/runtime/internal/await_answer.h
    include/quern/runtime/internal/kind_upkeep.h
    include/quern/runtime/internal/map_part.h
    include/quern/runtime/internal/record_part.h
    include/quern/runtime/internal/release_check.h
    include/quern/runtime/internal/reminders.h
    include/quern/runtime/stored_map.h)
set(record_srcs
    src/record/event_log.cc
    src/record/held_saves.cc
    src/record/map_part.cc
    src/record/merged_saves.cc
    src/record/part_set.cc
    src/record/record.cc
    src/record/record_image.cc
    src/record/record_part.cc
    src/record/record_transaction.cc
    src/record/record_value.cc
    src/record/reminder_part.cc
    src/record/sender_rows.cc
    src/record/source_marks.cc
    src/record/state.cc
    src/record/stored_replies.cc
    src/record/write_queue.cc)
