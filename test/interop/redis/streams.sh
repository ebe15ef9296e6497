#!/usr/bin/env bash
# redis-cli as a program of `redis-streams.test.ts`. It adds and reads in turns.
name=$1 key=$1:round
cli=(redis-cli -e --no-auth-warning -u "$2")
# lines NUMBERS COMMAND...: these lines of the reply, in one.
lines() { "${cli[@]}" "${@:2}" | sed -n "$1" | paste -sd ' '; }

for stream in "$key" "$name"; do "${cli[@]}" XGROUP CREATE "$stream" workers '$' MKSTREAM >/dev/null; done
id=$("${cli[@]}" XADD "$key" '*' state paid)
echo "read $(lines 4p XREADGROUP GROUP workers first BLOCK 0 STREAMS "$key" '>')"
echo "pending $(lines '1p;4p' XPENDING "$key" workers)"
echo "claimed $(lines 4p XAUTOCLAIM "$key" workers second 0 0)"
echo "group $(lines '2p;6p' XINFO GROUPS "$key")"
echo "consumers $(lines '/^name$/{n;p}' XINFO CONSUMERS "$key" workers)"
echo "length $(lines 2p XINFO STREAM "$key")"
echo "range $(lines 3p XRANGE "$key" - +)"
echo "tail $(lines 4p XREAD STREAMS "$key" 0)"
echo "acknowledged $(lines 1p XACK "$key" workers "$id")"
[ "$("${cli[@]}" -3 --no-raw XREADGROUP GROUP workers first BLOCK 10 STREAMS "$key" '>')" = '(nil)' ] && echo 'timed out'

ask() { reply=$("${cli[@]}" "$@" 2>&1) || { echo "failed $reply" && false; }; }
take() {
  ask "$@" || return
  sed -n 's/^job-/got /p' <<<"$reply"
  mapfile -t ids < <(grep -Ex '[1-9][0-9]*-[0-9]+' <<<"$reply")
  ((${#ids[@]} == 0)) || ask XACK "$name" workers "${ids[@]}"
}
for ((number = 0; ; number++)); do
  ask XADD "$name" '*' job "job-$number" && printf 'pushed %s\nstored %s %s\n' "$number" "$number" "$reply"
  take XAUTOCLAIM "$name" workers worker 0 0 && take XREADGROUP GROUP workers worker BLOCK 100 STREAMS "$name" '>'
  sleep 0.2
done
