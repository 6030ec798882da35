#!/bin/sh
# Administers the PostgreSQL instance of a lab node.
# usage: postgresql.sh create|copy|rebuild NETWORK
set -eu
network=$2
address=$network.100
data=/var/lib/postgresql/lab
settings=/etc/postgresql/lab
archive=/run/systole-lab/postgresql.tar
PATH=/usr/lib/postgresql/15/bin:$PATH
cd /

as_postgres() {
    runuser -u postgres -- "$@"
}

start_and_run() {
    as_postgres pg_ctl --pgdata $data --log /var/log/postgresql/setup.log start
    as_postgres psql --command "SET synchronous_commit = local" --command "$1"
    as_postgres pg_ctl --pgdata $data stop
}

# These files differ between nodes, so they are outside of the data directory. A node must not
# replicate from itself while it holds the floating address.
write_node_settings() {
    mkdir -p $settings
    # wal_receiver_timeout does not cover the handshake. Without keepalives, a standby waits for
    # hours if the address is removed while the standby is connecting to it.
    keepalives="keepalives_idle=2 keepalives_interval=1 tcp_user_timeout=8000"
    echo "primary_conninfo = 'host=$address application_name=$(hostname) $keepalives'" \
        >$settings/node.conf
    cat >$settings/hba.conf <<EOF
local all all trust
host replication all $address/32 reject
host replication all $(hostname -i)/32 reject
host replication all $network.0/24 trust
host all all $network.0/24 trust
EOF
}

install -d -o postgres -g postgres /run/postgresql
case $1 in
create)
    write_node_settings
    as_postgres initdb --no-sync --pgdata $data
    cat >>$data/postgresql.conf <<EOF
listen_addresses = '*'
hba_file = '$settings/hba.conf'
include '$settings/node.conf'
logging_collector = on
log_directory = '/var/log/postgresql'
log_filename = 'lab.log'
shared_buffers = 16MB
synchronous_standby_names = 'ANY 1 (*)'
wal_keep_size = 64MB
wal_receiver_timeout = 8s
wal_retrieve_retry_interval = 1s
wal_sender_timeout = 8s
EOF
    start_and_run "CREATE TABLE writes (id integer PRIMARY KEY)"
    tar -cPf $archive $data
    ;;
copy)
    write_node_settings
    tar -xPf $archive
    # The agent first promotes the only instance that was shut down as a primary.
    as_postgres touch $data/standby.signal
    start_and_run "SELECT pg_is_in_recovery()"
    ;;
rebuild)
    rm -r $data
    as_postgres pg_basebackup --host "$address" --pgdata $data --checkpoint fast --no-sync
    ;;
*) exit 2 ;;
esac
