# What happens before the first source is compiled: the installation of packages, the drivers of ./dev, and the configuration.
foreach(suite packages drivers ci configuration)
  add_test(NAME setup.${suite} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(setup.${suite} PROPERTIES LABELS integration TIMEOUT 300)
endforeach()
list(JOIN CMAKE_PREFIX_PATH ":" prefixes)
set_property(TEST setup.configuration PROPERTY ENVIRONMENT CMAKE=${CMAKE_COMMAND} CXX=${CMAKE_CXX_COMPILER}
                                               "CMAKE_GENERATOR=${CMAKE_GENERATOR}" "CMAKE_PREFIX_PATH=${prefixes}:$ENV{CMAKE_PREFIX_PATH}")
