#!/bin/sh
# A service that does nothing but run.
case $1 in
start) : > /run/alive ;;
stop) rm -f /run/alive ;;
status) [ -e /run/alive ] || exit 3 ;;
*) exit 3 ;;
esac
