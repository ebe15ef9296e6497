#!/usr/bin/env bash
# redis-cli as a program of `redis-channels.test.ts`. Its loops end with this shell.
name=$1
cli=(redis-cli --no-auth-warning --csv)

# listen LABEL ARGUMENTS...
listen() {
  while kill -0 $$; do
    "${cli[@]}" "${@:2}" | sed -unE "s/^\"[ps]?message\",.*\"(.*)\"$/$1 \1/p"
    sleep 0.5
  done
}

for place in "survivor $3" "victim $4"; do
  listen "${place% *} name" -u "${place#* }" SUBSCRIBE "$name.news" &
  listen "${place% *} pattern" -u "${place#* }" -3 PSUBSCRIBE "$name.*" &
  listen "${place% *} shard" -u "${place#* }" SSUBSCRIBE "$name.news" &
done

# Any reply but a count is printed.
for ((number = 0; ; number++)); do
  kill -0 $$ || break
  printf '%s\n' {,S}"PUBLISH $name.news $number"
  sleep 0.25
done | "${cli[@]}" -u "$2" | grep --line-buffered -vxE '[0-9]+'
