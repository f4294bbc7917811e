#!/bin/bash
# The commands of docs/guide/cluster.md: a grain outlives the process that hosts it.
set -euo pipefail
trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT

# begin: one-machine
QUERN_NODE=east shop_node & east=$!
shop_node ann 1
shop_node ann 2

QUERN_NODE=west shop_node & west=$!
kill -9 $east
shop_node ann 3
kill $west
# end: one-machine
trap - EXIT
wait
