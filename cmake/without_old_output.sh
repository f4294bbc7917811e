# sh without_old_output.sh COMMAND..: removes the file after -o, and then runs the command.
#
# CMake precompiles a header by "-include HEADER -o HEADER.gch". If that output exists, ccache takes it for an input in place of the
# headers. It may then return the result of other headers, and checkouts with different pasts share no objects.

previous=
for word; do
  if [ "$previous" = -o ]; then rm -f -- "$word"; fi
  previous=$word
done
exec "$@"
