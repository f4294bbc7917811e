# Writes a source file with the files of the shop sample (project_files.h).
#
# Set by CMakeLists.txt: output, and files with | between the paths.
cmake_minimum_required(VERSION 4.4)
string(REPLACE "|" ";" files "${files}")
foreach(file ${files})
  cmake_path(GET file FILENAME name)
  file(READ "${file}" bytes HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  string(APPEND rows "      {\"${name}\", \"${bytes}\"},\n")
endforeach()
file(WRITE ${output} "#include \"tools/project/project_files.h\"

std::vector<quern::tools::ProjectFile> quern::tools::ShopFiles() {
  return {
${rows}  };
}
")
