# The format of a record belongs to runtime_base, because stores and tools read it.
set(format_hdrs
    include/quern/runtime/internal/mark_table.h
    include/quern/runtime/internal/record_format.h
    include/quern/runtime/internal/row_store.h
    include/quern/runtime/internal/row_write.h)
set(format_srcs src/record/mark_table.cc src/record/record_format.cc src/record/row_formats.cc)
