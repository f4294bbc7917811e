# Writes the header ${output}, in which kPage is the content of the file ${input}.
file(READ "${input}" bytes HEX)
string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
file(WRITE "${output}" "inline constexpr char kPage[] = \"${bytes}\";\n")
