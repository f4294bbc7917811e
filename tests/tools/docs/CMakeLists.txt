# docs.reference fails if a page that is made from the headers is stale; docs.tools tests the tools of `./dev docs`.
find_package(Python3 3.15 COMPONENTS Interpreter)
if(Python3_FOUND)
  add_test(NAME docs.reference COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tools/docs/reference.py --check)
  add_test(NAME docs.tools COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/tools_test.py)
  set_tests_properties(docs.reference docs.tools PROPERTIES LABELS unit TIMEOUT 60)
endif()
