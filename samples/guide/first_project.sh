#!/bin/bash
# Installs the build in BUILD_DIR, and builds and runs the project of docs/guide/first-actor.md with it.
set -euo pipefail
cp -r "$(dirname "$0")/first" shop
cd shop
exec 3>&1 >&2
cmake --install "$BUILD_DIR" --prefix ~/quern

# begin: project-build
cmake -B build -G Ninja -DCMAKE_PREFIX_PATH=~/quern
cmake --build build
# end: project-build
exec >&3
# begin: project-build
build/shop
# end: project-build
