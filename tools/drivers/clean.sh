# ./dev clean: deletes build folders.

cmd_clean() {
  local -a targets=("${kPresets[@]/#/build/}" build/alone build/aarch64 build/changed build/against build/old-node build/package build/docs build/docs-work build/dashboard build/logs)
  case ${1:-} in
    --all) targets=(build) ;;
    "") ;;
    *) usage_error "unknown option $1.$(did_you_mean "$1" --all)" ;;
  esac
  say "==> clean: $(du -shc "${targets[@]}" 2>/dev/null | tail -n 1 | cut -f1) freed"
  local folder
  for folder in build/against/*; do git worktree remove --force "$folder" 2>/dev/null || true; done
  rm -rf "${targets[@]}"
}
