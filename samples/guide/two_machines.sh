#!/bin/bash
# The commands of docs/guide/two-machines.md. Two addresses of the loopback interface stand for the machines.
set -euo pipefail
trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT
first=127.0.0.2 second=127.0.0.3 port=0
nats_port=$(python3 -c "import socket; print(socket.create_server(('$first', 0)).getsockname()[1])")
exec 3>&1 >&2

# begin: secrets
umask 077
quern keys shop.keys
openssl rand -hex 32 >nats.token
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=nats \
  -addext "subjectAltName=IP:$first" -keyout nats-key.pem -out nats.pem
# end: secrets

# begin: nats
cat >nats.conf <<END
listen: "$first:$nats_port"
jetstream { store_dir: nats-data }
authorization { token: "$(cat nats.token)" }
tls { cert_file: nats.pem, key_file: nats-key.pem }
END
nats-server -c nats.conf &
# end: nats

# begin: environment
export QUERN_CONTROL_PLANE=tls://$first:$nats_port
export QUERN_CONTROL_PLANE_CA_FILE=nats.pem QUERN_CONTROL_PLANE_CREDENTIALS_FILE=nats.token
export QUERN_KEY_FILE=shop.keys
# end: environment

# begin: first-machine
QUERN_NODE=east QUERN_LISTEN=$first:$port shop_node &
# end: first-machine
east=$!

exec >&3
echo "== key"
# begin: second-machine
QUERN_NODE=till QUERN_LISTEN=$second:$port shop_node ann 1
# end: second-machine

echo "== without-key"
{
  set +e
  # begin: without-key
  QUERN_KEY_FILE= QUERN_NODE=stranger QUERN_LISTEN=$second:$port shop_node ann 2
  # end: without-key
  echo "exit status $?"
} 2>&1 | tail -n 2 | sed -E "s/$first:[0-9]+/10.0.0.5:7000/g; s/$second:[0-9]+/10.0.0.6:7000/g" | fold -s -w 110

kill $east
wait $east || true
exec >&2
# begin: certificates
quern certificates certs --cluster shop east till
unset QUERN_KEY_FILE
export QUERN_CA_FILE=certs/ca.pem
# end: certificates
exec >&3
echo "== certificates"
# begin: certificates

QUERN_CERTIFICATE_FILE=certs/east.pem QUERN_PRIVATE_KEY_FILE=certs/east-key.pem \
  QUERN_NODE=east QUERN_LISTEN=$first:$port shop_node &
QUERN_CERTIFICATE_FILE=certs/till.pem QUERN_PRIVATE_KEY_FILE=certs/till-key.pem \
  QUERN_NODE=till QUERN_LISTEN=$second:$port shop_node ann 2
# end: certificates
kill $!
wait $! || true
