# cmake -DPROGRAM=.. -DARGUMENTS=a;b -DEXPECTED=file -P run_sample.cmake
# Runs a sample as a user would and compares what it prints with the file, byte for byte.
execute_process(COMMAND ${PROGRAM} ${ARGUMENTS} RESULT_VARIABLE code OUTPUT_VARIABLE printed ERROR_VARIABLE errors)
# Current abseil adds the place of its origin to a status that is written to a stream.
string(REGEX REPLACE "\n=== Source Location Trace: ===\n([^\n]*:[0-9]+\n)*" "" printed "${printed}")
file(READ ${EXPECTED} expected)
if(NOT code EQUAL 0)
  message(FATAL_ERROR "${PROGRAM} ended with ${code}\n${errors}")
endif()
if(NOT printed STREQUAL expected)
  message(FATAL_ERROR "${PROGRAM} printed\n${printed}\nbut ${EXPECTED} says\n${expected}\n${errors}")
endif()
