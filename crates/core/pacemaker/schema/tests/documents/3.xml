<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="1" epoch="20" num_updates="3" have-quorum="1" dc-uuid="1" cib-last-written="Sat Jan  3 10:00:00 2026" update-origin="alpha" update-client="crm" update-user="root">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="options-stonith" name="stonith-enabled" value="true"/>
        <nvpair id="options-infra" name="cluster-infrastructure" value="corosync"/>
      </cluster_property_set>
      <cluster_property_set id="night" score="5">
        <rule id="night-rule" boolean-op="and" score="0">
          <date_expression id="night-hours" operation="date_spec">
            <date_spec id="night-spec" hours="20-23" weekdays="1-5"/>
          </date_expression>
          <date_expression id="night-range" operation="in_range" start="2026-01-01">
            <duration id="night-length" months="3"/>
          </date_expression>
          <date_expression id="night-after" operation="gt" start="2026-01-01"/>
          <date_expression id="night-before" operation="lt" end="2027-01-01"/>
        </rule>
        <nvpair id="night-mm" name="maintenance-mode" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="alpha" type="member" description="left rack" score="10">
        <instance_attributes id="alpha-attrs"><nvpair id="alpha-site" name="site" value="left"/></instance_attributes>
        <utilization id="alpha-use"><nvpair id="alpha-cpu" name="cpu" value="8"/></utilization>
      </node>
      <node id="2" uname="beta"/>
      <node id="far" uname="far" type="remote"/>
    </nodes>
    <resources>
      <template id="web" class="ocf" provider="heartbeat" type="apache" description="all of them">
        <operations id="web-ops"><op id="web-mon" name="monitor" interval="10s" timeout="20s" on-fail="demote" role="Promoted"/></operations>
      </template>
      <primitive id="site" template="web">
        <meta_attributes id="site-meta"><nvpair id="site-role" name="target-role" value="Started"/></meta_attributes>
        <instance_attributes id="site-params">
          <rule id="site-rule" score="INFINITY">
            <expression id="site-where" attribute="site" operation="eq" value="left" type="string" value-source="literal"/>
            <rsc_expression id="site-what" class="ocf" provider="heartbeat" type="apache"/>
          </rule>
          <nvpair id="site-port" name="port" value="80"/>
          <nvpair id-ref="alpha-site" name="place"/>
        </instance_attributes>
        <utilization id="site-use"><nvpair id="site-cpu" name="cpu" value="2"/></utilization>
      </primitive>
      <group id="shop" description="in this order">
        <meta_attributes id-ref="site-meta"/>
        <primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
          <operations>
            <op id="vip-start" name="start" interval="0" timeout="60s" enabled="true" record-pending="1" start-delay="5"/>
            <op id="vip-mon" name="monitor" interval="30s" interval-origin="2026-01-01" role="Stopped" on-fail="restart-container">
              <meta_attributes id="vip-mon-meta"><nvpair id="vip-mon-m" name="note" value="x"/></meta_attributes>
              <instance_attributes id="vip-mon-params"><nvpair id="vip-mon-p" name="OCF_CHECK_LEVEL" value="10"/></instance_attributes>
            </op>
          </operations>
        </primitive>
        <primitive id="old" class="lsb" type="old"/>
      </group>
      <clone id="pings"><meta_attributes id="pings-meta"/><primitive id="ping" class="ocf" provider="pacemaker" type="ping"/></clone>
      <master id="db"><primitive id="pg" class="systemd" type="postgresql"/></master>
      <bundle id="box">
        <docker image="shop:1" replicas="3" replicas-per-host="1" promoted-max="1" run-command="/init" network="host" options="-v"/>
        <network ip-range-start="10.0.0.5" control-port="3121" host-interface="eth0" host-netmask="24" add-host="false">
          <port-mapping id="box-http" port="80" internal-port="8080"/>
          <port-mapping id="box-more" range="100-200"/>
        </network>
        <storage>
          <storage-mapping id="box-data" source-dir="/srv" target-dir="/srv" options="rw"/>
          <storage-mapping id="box-logs" source-dir-root="/logs" target-dir="/logs"/>
        </storage>
        <primitive id="inside" class="ocf" provider="heartbeat" type="Dummy"/>
      </bundle>
      <bundle id="pod"><podman image="shop:2" masters="1"/></bundle>
      <primitive id="fence" class="stonith" type="fence_ipmilan"/>
    </resources>
    <constraints>
      <rsc_location id="near" rsc="vip" node="alpha" score="100" role="Started" resource-discovery="always"/>
      <rsc_location id="match" rsc-pattern="^v" node="beta" score="-INFINITY"/>
      <rsc_location id="ruled" rsc="pings">
        <rule id="ruled-rule" score-attribute="weight" role="Unpromoted">
          <expression id="ruled-there" attribute="pingd" operation="defined"/>
          <rule id="ruled-inner" boolean-op="or"><expression id="ruled-lt" attribute="pingd" operation="lt" value="3" type="integer"/></rule>
        </rule>
      </rsc_location>
      <rsc_location id="sets" score="3" node="beta"><resource_set id="sets-1"><resource_ref id="vip"/></resource_set></rsc_location>
      <rsc_colocation id="with" rsc="site" with-rsc="vip" score="INFINITY" rsc-role="Started" with-rsc-role="Master" node-attribute="rack" influence="false"/>
      <rsc_colocation id="together" score="5">
        <resource_set id="together-1" sequential="false" role="Slave"><resource_ref id="vip"/><resource_ref id="site"/></resource_set>
        <resource_set id-ref="sets-1"/>
      </rsc_colocation>
      <rsc_order id="first" first="vip" then="site" kind="Optional" first-action="start" then-action="promote" symmetrical="false" require-all="true"/>
      <rsc_order id="row" score="1">
        <resource_set id="row-1" require-all="false" ordering="listed" action="start" kind="Serialize"><resource_ref id="vip"/></resource_set>
      </rsc_order>
      <rsc_order id="later" first="a" then="b">
        <lifetime><rule id="later-rule" score="0"><expression id="later-e" attribute="#uname" operation="ne" value="x"/></rule></lifetime>
      </rsc_order>
      <rsc_ticket id="may" rsc="shop" rsc-role="Started" ticket="T" loss-policy="freeze"/>
    </constraints>
    <fencing-topology>
      <fencing-level id="f1" target="alpha" index="1" devices="fence,other.1"/>
      <fencing-level id="f2" target-pattern="b.*" index="2" devices="fence"/>
      <fencing-level id="f3" target-attribute="rack" target-value="1" index="3" devices="fence"/>
    </fencing-topology>
    <op_defaults><meta_attributes id="od"><rule id="od-rule" score="1"><op_expression id="od-op" name="monitor" interval="10s"/></rule><nvpair id="od-t" name="timeout" value="30s"/></meta_attributes></op_defaults>
    <rsc_defaults><meta_attributes id="rd"><nvpair id="rd-s" name="resource-stickiness" value="1"/></meta_attributes></rsc_defaults>
    <acls>
      <acl_target id="1st" name="operator"><role id="watch"/></acl_target>
      <acl_group id="staff"><role id="watch"/></acl_group>
      <acl_role id="watch" description="look only">
        <acl_permission id="w1" kind="read" xpath="/cib"/>
        <acl_permission id="w2" kind="write" reference="vip" description="d"/>
        <acl_permission id="w3" kind="deny" object-type="nvpair" attribute="value"/>
      </acl_role>
    </acls>
    <tags><tag id="all"><obj_ref id="vip"/><obj_ref id="site"/></tag></tags>
    <alerts>
      <alert id="mail" path="/usr/bin/mail" description="to us">
        <select><select_nodes/><select_attributes><attribute id="mail-a" name="x"/></select_attributes><select_fencing/><select_resources/></select>
        <meta_attributes id="mail-meta"/>
        <recipient id="mail-1" value="root" description="d"><instance_attributes id="mail-1-i"/></recipient>
      </alert>
    </alerts>
  </configuration>
  <status><node_state id="1" uname="alpha"><anything goes="here">even text</anything></node_state></status>
</cib>
