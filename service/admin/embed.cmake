# Writes a source file with the files of the dashboard (src/front/dashboard_files.h).
#
# Set by CMakeLists.txt: output, own (the files of service/admin/dashboard, with | between the paths) and chart_library (a path, or empty).
cmake_minimum_required(VERSION 4.4)
set(rows)
function(add_row name file)
  set(bytes "")
  if(file)
    file(READ "${file}" bytes HEX)
    string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  endif()
  set(rows "${rows}      {\"/${name}\", \"${bytes}\"sv},\n" PARENT_SCOPE)
endfunction()

string(REPLACE "|" ";" files "${own}")
foreach(file ${files})
  cmake_path(GET file FILENAME name)
  add_row(${name} "${file}")
endforeach()
add_row(lib/chart.js "${chart_library}")  # empty without the library, so that the page loads without an error
file(WRITE ${output} "#include \"front/dashboard_files.h\"

#pragma GCC diagnostic ignored \"-Woverlength-strings\"

std::span<const quern::admin::DashboardFile> quern::admin::DashboardFiles() {
  using namespace std::string_view_literals;
  static constexpr DashboardFile kFiles[] = {
${rows}  };
  return kFiles;
}
")
