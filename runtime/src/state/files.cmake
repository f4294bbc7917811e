# The store in memory, export and import. They belong to runtime_base.
set(state_hdrs
    include/quern/runtime/history_store.h
    include/quern/runtime/internal/history_archive.h
    include/quern/runtime/internal/history_tables.h
    include/quern/runtime/internal/imported_work.h
    include/quern/runtime/internal/json_query.h
    include/quern/runtime/sql.h)
set(state_srcs
    src/state/export_format.cc
    src/state/history_values.cc
    src/state/imported_work.cc
    src/state/json_query.cc
    src/state/memory_history.cc
    src/state/memory_records.cc
    src/state/memory_state_catalog.cc
    src/state/memory_state_store.cc
    src/state/state_transfer.cc)
