<configuration>
  <resources>
    <clone id="db-clone">
      <meta_attributes id="db-clone-meta">
        <nvpair id="db-clone-promotable" name="promotable" value="true"/>
        <nvpair id="db-clone-promoted-max" name="promoted-max" value="3"/>
        <nvpair id="db-clone-resource-stickiness" name="resource-stickiness" value="10"/>
        <nvpair id="db-clone-migration-threshold" name="migration-threshold" value="5"/>
      </meta_attributes>
      <primitive id="db" class="ocf" provider="heartbeat" type="galera">
        <instance_attributes id="db-params">
          <nvpair id="db-wsrep_cluster_address" name="wsrep_cluster_address" value="gcomm://n1,n2,n3"/>
          <nvpair id="db-check_user" name="check_user" value="root"/>
          <nvpair id="db-config" name="config" value="/etc/mysql/my.cnf"/>
          <nvpair id="db-datadir" name="datadir" value="/var/lib/mysql-lab"/>
          <nvpair id="db-socket" name="socket" value="/run/mysqld/mysqld.sock"/>
          <nvpair id="db-pid" name="pid" value="/run/mysqld/mysqld.pid"/>
          <nvpair id="db-log" name="log" value="/var/log/mysql/lab.log"/>
        </instance_attributes>
        <operations>
          <op id="db-monitor-promoted" name="monitor" role="Promoted" interval="5s" timeout="60s"/>
          <op id="db-monitor-unpromoted" name="monitor" role="Unpromoted" interval="6s" timeout="60s"/>
          <op id="db-start" name="start" interval="0s" timeout="120s"/>
          <op id="db-stop" name="stop" interval="0s" timeout="120s"/>
          <op id="db-promote" name="promote" interval="0s" timeout="120s"/>
          <op id="db-demote" name="demote" interval="0s" timeout="120s"/>
        </operations>
      </primitive>
    </clone>
  </resources>
</configuration>
