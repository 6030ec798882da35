#!/bin/sh
# Times `systole why` and a scrape on a node, each as a whole process.
set -eu

measure() {
    label=$1
    shift
    times=
    for _ in 1 2 3 4 5 6 7 8 9; do
        began=$(date +%s%N)
        "$@" >/dev/null
        times="$times $((($(date +%s%N) - began) / 1000000))"
    done
    echo "$times" | xargs -n1 | sort -n | xargs | awk -v label="$label" '{ print label ": " $5 " ms (" $1 "–" $9 ")" }'
}

scrape() {
    curl --silent --fail --noproxy '*' http://127.0.0.1:9665/metrics
}

measure "systole why" systole why r0
systole web >/dev/null &
trap 'kill $!' EXIT
until scrape | grep -q 'resource="r0"'; do
    sleep 0.1
done
# A new server first has every node read its journal, and here all nodes share the same cores.
measure "scrape of a new server" scrape
sleep 10
measure scrape scrape
