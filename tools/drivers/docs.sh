# ./dev docs: builds the site.

cmd_docs() {
  ((!$#)) || usage_error "docs takes no argument, and got \"$1\""
  install_packages docs
  install_python_tools tools/docs/requirements.txt build/python-docs
  exec 9>build/docs.lock
  flock 9
  step "build and check the site" build/logs/docs.log progress "correct it; tools/docs/README.md explains the steps" \
    build/python-docs/bin/python -B tools/docs/build.py
  say "Open file://$PWD/build/docs/index.html"
}
