# Finds Chart.js, which draws the charts of the dashboard (docs/operate/dashboard.md).
set(QUERN_CHART_JS "" CACHE FILEPATH "The UMD build of Chart.js 3 or 4; empty: that of libjs-chart.js, if it is installed; OFF: no charts")

# quern_find_chart_library(result packaged): sets `result` to the file to embed, or to "". `packaged` is where the package puts it.
function(quern_find_chart_library result packaged)
  set(${result} "" PARENT_SCOPE)
  if(QUERN_CHART_JS STREQUAL "")
    # Unlike find_file, this is checked by every build, which so notices that the package was installed or removed.
    file(GLOB library CONFIGURE_DEPENDS "${packaged}")
  elseif(QUERN_CHART_JS)
    set(library "${QUERN_CHART_JS}")
  else()
    return()
  endif()

  set(text "")
  if(EXISTS "${library}" AND NOT IS_DIRECTORY "${library}")
    file(READ "${library}" text LIMIT 4096)
  endif()
  # The ES module has the same banner, but needs further files.
  if(text MATCHES "Chart\\.js v[34]\\." AND text MATCHES "define\\.amd")
    set(${result} "${library}" PARENT_SCOPE)
  elseif(QUERN_CHART_JS)
    message(FATAL_ERROR "QUERN_CHART_JS must name chart.min.js of Chart.js 3 or chart.umd.js of Chart.js 4, and ${library} is neither.")
  else()
    message(STATUS "The dashboard will have no charts: install libjs-chart.js (version 3 or 4), or set QUERN_CHART_JS")
  endif()
endfunction()
