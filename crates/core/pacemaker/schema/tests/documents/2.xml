<cib crm_feature_set="3.0.10" validate-with="pacemaker-2.10" admin_epoch="0" epoch="4" num_updates="0" have-quorum="0" no-quorum-panic="false">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <rule id="r1" score="0"><expression id="r1-e" attribute="a" operation="not_defined"/></rule>
        <nvpair id="o1" name="no_quorum_policy" value="stop"/>
        <nvpair id="o2" name="cluster-infrastructure" value="cman"/>
      </cluster_property_set>
    </crm_config>
    <nodes><node id="one" uname="one" type="normal"/><node id="two" uname="two" type="ping"/></nodes>
    <resources>
      <bundle id="b"><rkt image="i" replicas="2" masters="1"/><network/><storage/></bundle>
      <template id="t" class="service" type="x"/>
      <primitive id="p" class="heartbeat" type="p">
        <operations><op id="po" name="start" interval="0" requires="unfencing" on-fail="fence">
          <instance_attributes id="poi"><nvpair id="poi-1" name="requires" value="quorum"/></instance_attributes>
        </op></operations>
        <meta_attributes id="pm"><nvpair id="pm-1" name="isolation" value="docker"/></meta_attributes>
        <instance_attributes id="pi"><nvpair id="pi-1" name="pcmk_list_cmd" value="l"/></instance_attributes>
      </primitive>
      <group id="g"><primitive id="p2" class="upstart" type="q"/></group>
      <master id="m"><group id="mg"><primitive id="p3" class="nagios" type="c"/></group></master>
    </resources>
    <constraints>
      <rsc_colocation id="c1" rsc="p" with-rsc="p2" score-attribute="w"/>
      <rsc_colocation id="c2" rsc="p" with-rsc="p2" score-attribute-mangle="w"><lifetime><rule id="lr" score="1"><expression id="le" attribute="a" operation="gte" value="1" type="number"/></rule></lifetime></rsc_colocation>
      <rsc_location id="l1" rsc="p"><rule id="l1r" score="2"><date_expression id="l1d" operation="in_range" start="2009-01-01" end="2010-01-01"/></rule></rsc_location>
      <rsc_order id="q" first="p" then="p2" score="0"/>
    </constraints>
    <alerts><alert id="al" path="/x"><instance_attributes id="ali"/><recipient id="alr" value="v"/></alert></alerts>
    <acls><acl_target id="u"><role id="r"/></acl_target><acl_role id="r"><acl_permission id="ap" kind="read" xpath="//x"/></acl_role></acls>
    <tags><tag id="tg"><obj_ref id="p"/></tag></tags>
  </configuration>
  <status/>
</cib>
