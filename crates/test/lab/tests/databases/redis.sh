#!/bin/sh
# Installs the Redis instance of a lab node. Every node starts with no data.
# usage: redis.sh create|copy NETWORK
set -eu
data=/var/lib/redis-lab

install -d -o redis -g redis $data
cat >/etc/redis/redis.conf <<EOF
protected-mode no
dir $data
dbfilename dump.rdb
logfile /var/log/redis/lab.log
appendonly yes
repl-diskless-sync-delay 0
EOF
# The agent parks replicas on a host name that does not exist, and Redis blocks while it waits for
# a name server. The lab has none.
sed -i 's/^hosts:.*/hosts: files/' /etc/nsswitch.conf
