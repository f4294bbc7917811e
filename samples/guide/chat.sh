#!/usr/bin/env bash
# Two clients of the chat server of docs/guide/sockets.md.
set -euo pipefail

trap 'kill "$server" 2>/dev/null || true' EXIT

# begin: chat-session
exec 3< <(exec chat_server); server=$!
read -r port <&3
hear() { read -r -t 30 line <&"$2"; echo "$1 reads: $line"; }

exec 4<>"/dev/tcp/127.0.0.1/$port"; hear ann 4
exec 5<>"/dev/tcp/127.0.0.1/$port"; hear ann 4
echo "is there tea?" >&5;           hear ann 4
exec 5>&-;                          hear ann 4
kill $server;                       hear ann 4
# end: chat-session
wait "$server"
