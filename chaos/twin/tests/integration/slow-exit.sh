#!/bin/sh
# Runs the `ottla` beside the link to this script, and is killed a second after it. Under load, a killed process also exits long
# after its sockets have closed. Only the first start is delayed.
folder=$(dirname "$0")
if [ -e "$folder/pid" ]; then exec "$folder/ottla" "$@"; fi
"$folder/ottla" "$@" &
echo $! >"$folder/pid"
wait
sleep 1
kill -KILL $$
