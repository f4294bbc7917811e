# ./dev dashboard: tests the dashboard and the page of the shop in a browser.

# Installs the packages that tests/service/admin/dashboard/package-lock.json pins into build/dashboard.
install_node_tools() {
  local -r here=build/dashboard wanted=tests/service/admin/dashboard/package-lock.json
  command -v node >/dev/null && command -v npm >/dev/null ||
    fail "find node and npm" "the browser test needs Node.js 26" "install it, then the same command again"
  if cmp -s "$wanted" "$here/installed.json"; then return 0; fi
  [[ $install == yes ]] || fail "find the tools" "what $wanted names is not in $here" "the same command without --no-install"
  mkdir -p "$here"
  cp tests/service/admin/dashboard/package.json "$wanted" "$here"
  step "install the tools of $wanted" build/logs/npm.log quiet "the same command again" \
    npm ci --prefix "$here" --include=dev --ignore-scripts --no-audit --no-fund
  cp "$wanted" "$here/installed.json"
}

cmd_dashboard() {
  case ${1:-} in
    "" | --picture | --first-paint) ;;
    *) usage_error "unknown option $1.$(did_you_mean "$1" --picture --first-paint)" ;;
  esac
  install_packages build dashboard
  install_node_tools
  build_targets quern_tool quern_shop_node quern_workflow_node quern_sample_shop quern_sample_market
  exec 9>&-
  if [[ ${1:-} == --first-paint ]]; then exec node tests/service/admin/dashboard/first_paint.js "build/$preset" "${@:2}"; fi
  say "==> test the dashboard and the shop"
  node --test-reporter=spec tests/service/admin/dashboard/modules_test.js &&
    node --test-reporter=spec tests/service/admin/dashboard/use_test.js "build/$preset" &&
    node --test-reporter=spec tests/service/admin/dashboard/faults_test.js "build/$preset" &&
    node --test-reporter=spec tests/samples/shop/page_test.js "build/$preset" &&
    node --test-reporter=spec tests/service/admin/dashboard/single_node_test.js "build/$preset" &&
    node --test-reporter=spec tests/service/admin/dashboard/workflows_test.js "build/$preset" &&
    node --test-reporter=spec tests/service/admin/dashboard/browser_test.js "build/$preset" "$@" ||
    fail "tests of the dashboard" "see above; build/dashboard has screenshots" "./dev dashboard"
}
