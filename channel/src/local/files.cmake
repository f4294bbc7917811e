foreach(header close_reason limits options origin receipt internal/value_type)
  list(APPEND hdrs include/quern/channel/${header}.h)
endforeach()
