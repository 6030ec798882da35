#!/bin/sh
# Installs the MariaDB instance of a lab node.
# usage: galera.sh create|copy NETWORK
set -eu
network=$2
data=/var/lib/mysql-lab
archive=/run/systole-lab/galera.tar

rm -f /etc/mysql/my.cnf
cat >/etc/mysql/my.cnf <<EOF
[client]
socket=/run/mysqld/mysqld.sock

[mysqld]
datadir=$data
socket=/run/mysqld/mysqld.sock
skip-name-resolve
binlog_format=ROW
innodb_autoinc_lock_mode=2
innodb_buffer_pool_size=32M
# The agent fails a promotion if the joining server still applies missed transactions two seconds
# after it has started. A flush for each of them would take longer than that.
innodb_flush_log_at_trx_commit=2
innodb_log_file_size=8M
innodb_use_native_aio=0
wsrep_on=ON
wsrep_provider=/usr/lib/galera/libgalera_smm.so
wsrep_provider_options="gcache.size=8M"
wsrep_cluster_address=gcomm://n1,n2,n3
wsrep_node_address=$(hostname -i)
wsrep_sst_method=rsync
EOF
install -d -o mysql -g mysql /var/log/mysql

case $1 in
create)
    mariadb-install-db --user=mysql --wsrep-on=OFF --skip-test-db
    mariadbd --user=mysql --wsrep-on=OFF --bootstrap <<EOF
FLUSH PRIVILEGES;
CREATE DATABASE lab;
CREATE TABLE lab.writes (id integer PRIMARY KEY);
CREATE USER writer@'$network.%';
GRANT INSERT ON lab.writes TO writer@'$network.%';
EOF
    tar -cPf $archive $data
    ;;
copy) tar -xPf $archive ;;
*) exit 2 ;;
esac
