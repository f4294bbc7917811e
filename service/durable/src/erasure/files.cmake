# Erasure: one call for the record, the schedules and the parked messages of a grain.
list(APPEND hdrs include/quern/erase.h include/quern/erasure/internal/serve.h)
list(APPEND srcs src/erasure/erase.cc src/erasure/unhosted_schedules.cc)
