#!/usr/bin/env bash
# Mosquitto's commands as the device of `mqtt-devices.ts`. SIGTERM ends them all.
set -eu
trap 'kill $(jobs -p)' EXIT

common=(-h 127.0.0.1 -V "$([ "$LEVEL" = 5 ] && echo 5 || echo 311)" -q 2)
lasting=("${common[@]}" -p "$PORT" -c)
topics=()
for filter in $FILTERS; do topics+=(-t "$filter"); done

coproc mortal { exec mosquitto_sub "${common[@]}" -p "$MORTAL_PORT" -i "$NAME-mortal" -t hello --will-topic "wills/$NAME" --will-payload gone --will-qos 2; }
read -r _ <&"${mortal[0]}"

# mosquitto_pub sends the same properties with every line: those of the first message. It ends with its input.
echo_lines() {
  local topic body type answers correlation user properties=()
  read -r topic body type answers correlation user
  [ "$LEVEL" = 4 ] || properties=(-D publish content-type "$type" -D publish response-topic "$answers" -D publish correlation-data "$correlation"
    -D publish user-property "${user%:*}" "${user#*:}")
  exec 3> >(mosquitto_pub "${lasting[@]}" -i "$NAME-sender" -t "echo/$NAME" -l "${properties[@]}")
  while echo "$topic $body" && echo "$body" >&3 && read -r topic body _; do :; done
}
# libmosquitto counts a resent message twice against its Receive Maximum, and exits when that is used up.
room=()
[ "$LEVEL" = 4 ] || room=(-D connect receive-maximum 1000)
mosquitto_sub "${lasting[@]}" -i "$NAME" "${room[@]}" "${topics[@]}" -F '%t %p %C %R %D %P' > >(echo_lines) &
wait
