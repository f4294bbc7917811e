# ./dev package: uses Quern as other projects do.

cmd_package() {
  install_packages build package
  step "use Quern from outside" build/logs/package.log progress "./dev package WAY, with the one that failed" \
    python3 -B tests/package/main.py "$@"
}
