#!/usr/bin/env bash
# redis-cli as a program of `redis.test.ts`. It pushes and pops in turns.
name=$1
cli=(redis-cli -e --no-auth-warning -u "$2")

printf '%s\n' MULTI "LPUSH $name \"\\x00\\xff\\r\\n\"" "RPOP $name" EXEC | "${cli[@]}" --csv | grep -qxF '1,"\x00\xff\r\n"' && echo 'committed 00ff0d0a'
[ "$("${cli[@]}" -3 --no-raw BRPOP "$name" 0.01)" = '(nil)' ] && echo 'timed out'

for ((number = 0; ; number++)); do
  if reply=$("${cli[@]}" LPUSH "$name" "$number" 2>&1); then echo "pushed $number"; else echo "failed $reply"; fi
  if reply=$("${cli[@]}" RPOP "$name" 10 2>&1); then for job in $reply; do echo "got $job"; done; else echo "failed $reply"; fi
  sleep 0.1
done
