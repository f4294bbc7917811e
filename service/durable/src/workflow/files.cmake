# Workflows: straight-line code whose steps are recorded in the state of a grain.
list(APPEND hdrs include/quern/workflow.h include/quern/workflow/api.h include/quern/workflow/flow.h
     include/quern/workflow/internal/host.h include/quern/workflow/internal/record.h include/quern/workflow/internal/value.h)
list(APPEND srcs src/workflow/describe.cc src/workflow/flow.cc src/workflow/host.cc src/workflow/parallel_steps.cc
     src/workflow/progress.cc src/workflow/record.cc src/workflow/replay.cc src/workflow/step_places.cc src/workflow/verdict.cc
     src/workflow/wake_part.cc)
