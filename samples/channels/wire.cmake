quern_sample(NAME channels_pipeline SRCS pipeline.cc DEPS quern::channel EXPECTED expected/pipeline.txt)
quern_sample_program(NAME channels_from_dchan SRCS from_dchan.cc DEPS quern::channel)
foreach(name pipeline from_dchan)
endforeach()

find_package(Python3 COMPONENTS Interpreter)
if(QUERN_BUILD_TESTS AND Python3_FOUND)
  add_test(NAME samples.channels_from_dchan COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/cluster/channel/wire/kill_any_one.py
                                                    $<TARGET_FILE:quern_sample_channels_from_dchan>)
  set_tests_properties(samples.channels_from_dchan PROPERTIES LABELS integration TIMEOUT 120)
endif()
