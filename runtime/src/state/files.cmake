# The store in memory, export and import. They belong to runtime_base.
set(state_hdrs include/quern/runtime/history_store.h)
set(state_srcs
    src/state/export_format.cc
    src/state/memory_records.cc
    src/state/memory_state_catalog.cc
    src/state/memory_state_store.cc
    src/state/state_transfer.cc)
