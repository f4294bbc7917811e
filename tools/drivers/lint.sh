# ./dev lint: checks the tracked files.

# changed_sources all|COMMIT|"": without a commit what the branch has changed. A source that has only moved is unchanged
changed_sources() {
  local since=$1
  if [[ $since == all ]]; then git ls-files '*.cc'; return; fi
  [[ -n $since ]] || since=$(git merge-base HEAD '@{upstream}' 2>/dev/null || echo HEAD)
  git diff --name-only --find-renames=100% --diff-filter=dr "$since" -- '*.cc'
}

# check_sources NAME all|COMMIT|"" SCRIPT ARGS..: runs a script of tools/lint on the changed sources
check_sources() {
  local -a sources generated
  local name=$1 since=$2 preset=alone
  if [[ -n $since && $since != all ]] && ! git rev-parse --verify --quiet "$since^{commit}" >/dev/null; then
    say "==> $name: this clone lacks commit $since, so every source is checked (git fetch --unshallow brings it)"
    since=all
  fi
  mapfile -t sources < <(changed_sources "$since")
  ((${#sources[@]})) || { say "==> $name: no source changed"; return 0; }
  configure
  mapfile -t generated < <(ninja -C "build/$preset" -t targets all | sed -nE 's|^([^/ :][^ :]*\.pb\.h): .*|\1|p')
  build_targets "${generated[@]}"
  step "$name: ${#sources[@]} sources" "build/logs/$name.log" progress "correct it" \
    python3 -B "${@:3}" --build "build/$preset" --jobs "$jobs" "${sources[@]}"
}

cmd_lint() {
  local tidy=no alone=no since="" headers=no
  while (($#)); do
    case $1 in
      --clang-tidy) tidy=yes ;;&
      --alone) alone=yes ;;&
      --clang-tidy | --alone) if [[ $# -gt 1 && $2 != -* ]]; then since=$2; shift; fi ;;
      --headers) headers=yes ;;
      *) usage_error "unknown option $1.$(did_you_mean "$1" --clang-tidy --alone --headers)" ;;
    esac
    shift
  done
  install_packages lint
  install_python_tools tools/lint/requirements.txt build/python
  local -a sources scripts texts
  mapfile -t texts < <(git ls-files)
  mapfile -t sources < <(git ls-files '*.h' '*.cc')
  mapfile -t scripts < <(git ls-files '*.py')
  step "format of ${#sources[@]} files" build/logs/format.log progress \
    "clang-format-19 -i \$(git ls-files '*.h' '*.cc')" clang-format-19 --dry-run -Werror "${sources[@]}"
  step "shell syntax" build/logs/shell.log progress "correct it" \
    bash -ec 'for script in dev .ci/run tools/install_packages tools/drivers/*.sh; do bash -n "$script"; done'
  step "house rules" build/logs/tidy.log progress "tools/lint/README.md explains each rule" python3 -B tools/lint/tidy.py
  step "spelling" build/logs/spelling.log progress "correct it, or add the word to .codespellrc" \
    build/python/bin/codespell "${texts[@]}"
  step "pages made from the headers" build/logs/reference.log progress "python3 tools/docs/reference.py" \
    python3 -B tools/docs/reference.py --check
  step "ruff of ${#scripts[@]} scripts" build/logs/ruff.log progress "build/python/bin/ruff check --fix" \
    build/python/bin/ruff check --cache-dir build/ruff --output-format concise "${scripts[@]}"
  step "types of the Python sources" build/logs/mypy.log progress "correct it" build/python/bin/mypy --config-file .mypy.ini
  if [[ $headers == yes ]]; then build_targets all_verify_interface_header_sets; fi
  if [[ $tidy == yes ]]; then check_sources clang-tidy "$since" tools/lint/analyse.py --clang-tidy build/python/bin/clang-tidy; fi
  if [[ $alone == yes ]]; then check_sources alone "$since" tools/lint/alone.py; fi
}
