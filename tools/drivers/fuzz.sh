# ./dev fuzz: runs each fuzz target.

# built_programs SUFFIX: programs of build/$preset whose target ends so
built_programs() {
  ninja -C "build/$preset" -t targets all | sed -nE "s|^([^ :]*$1): CXX_EXECUTABLE_LINKER.*|\1|p" | sort
}

cmd_fuzz() {
  local seconds=${1:-60} program found known
  [[ $seconds =~ ^[0-9]+$ ]] || usage_error "fuzz takes a number of seconds, not \"$seconds\""
  seconds=$((10#$seconds))  # a leading zero would make it octal
  preset=fuzz
  install_packages cluster fuzz
  configure
  local -a programs
  mapfile -t programs < <(built_programs _fuzz)
  ((${#programs[@]})) || fail "fuzz" "this tree has no fuzz target" "git log --oneline -- '*_fuzz.cc'"
  build_targets "${programs[@]##*/}"
  for program in "${programs[@]}"; do
    found=build/fuzz/corpus/${program##*/} known=${program%/*}/corpus  # what this machine found; what the tree holds
    mkdir -p "$found"
    [[ -d $known ]] || known=
    step "fuzz ${program##*/} for $(duration "$seconds")" "build/logs/${program##*/}.log" quiet \
      "build/fuzz/$program build/fuzz/crash-*" "build/fuzz/$program" -max_total_time="$seconds" -rss_limit_mb=2048 \
      -artifact_prefix=build/fuzz/crash- "$found" ${known:+"$known"}
    tail -n 2 "build/logs/${program##*/}.log" | sed 's/^/    /' >&2
  done
}
