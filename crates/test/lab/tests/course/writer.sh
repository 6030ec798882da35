#!/bin/sh
# Appends numbers to FILE with synchronous writes, and lists each completed one in ACKNOWLEDGED.
# usage: writer.sh FILE ACKNOWLEDGED
set -eu
number=0
while sleep 0.5; do
    number=$((number + 1))
    echo $number | dd of="$1" oflag=append,sync conv=notrunc status=none
    echo $number >>"$2"
done
