<configuration>
  <resources>
    <clone id="db-clone">
      <meta_attributes id="db-clone-meta">
        <nvpair id="db-clone-promotable" name="promotable" value="true"/>
        <nvpair id="db-clone-notify" name="notify" value="true"/>
        <nvpair id="db-clone-resource-stickiness" name="resource-stickiness" value="10"/>
        <nvpair id="db-clone-migration-threshold" name="migration-threshold" value="5"/>
      </meta_attributes>
      <primitive id="db" class="ocf" provider="heartbeat" type="pgsqlms">
        <instance_attributes id="db-params">
          <nvpair id="db-bindir" name="bindir" value="/usr/lib/postgresql/15/bin"/>
          <nvpair id="db-pgdata" name="pgdata" value="/var/lib/postgresql/lab"/>
          <nvpair id="db-pghost" name="pghost" value="/run/postgresql"/>
        </instance_attributes>
        <operations>
          <op id="db-monitor-promoted" name="monitor" role="Promoted" interval="5s" timeout="60s"/>
          <op id="db-monitor-unpromoted" name="monitor" role="Unpromoted" interval="6s" timeout="60s"/>
          <op id="db-start" name="start" interval="0s" timeout="120s"/>
          <op id="db-stop" name="stop" interval="0s" timeout="120s"/>
          <op id="db-promote" name="promote" interval="0s" timeout="120s"/>
          <op id="db-demote" name="demote" interval="0s" timeout="120s"/>
          <op id="db-notify" name="notify" interval="0s" timeout="90s"/>
        </operations>
      </primitive>
    </clone>
  </resources>
</configuration>
