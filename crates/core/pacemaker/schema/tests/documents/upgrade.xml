<cib validate-with="pacemaker-2.10" admin_epoch="0" epoch="4" num_updates="0" crm_feature_set="3.0.10">
  <configuration>
    <crm_config>
      <cluster_property_set id="options"><nvpair id="o1" name="no-quorum-policy" value="stop"/></cluster_property_set>
      <cluster_property_set id="more" score="2"><nvpair id="m1" name="batch-limit" value="3"/></cluster_property_set>
      <cluster_property_set id="ruled"><rule id="ruled-r" score="1"><expression id="ruled-e" attribute="a" operation="defined"/></rule><nvpair id="ru1" name="symmetric_cluster" value="true"/></cluster_property_set>
    </crm_config>
    <nodes><node id="1" uname="one" type="normal"/><node id="2" uname="two" type="member"/></nodes>
    <resources>
      <primitive id="p1" class="ocf" provider="heartbeat" type="Dummy">
        <operations>
          <op id="p1-start" name="start" interval="0"><instance_attributes id="p1-start-i"/><meta_attributes id="p1-start-m"/></op>
          <op id="p1-promote" name="promote" interval="0"><meta_attributes id="p1-promote-m"><nvpair id="p1-promote-m1" name="x" value="y"/></meta_attributes><instance_attributes id="p1-promote-i"/></op>
          <op id="p1-mon" name="monitor" interval="10"><instance_attributes id="p1-mon-i"><rule id="p1-mon-r" score="1"><expression id="p1-mon-e" attribute="a" operation="defined"/></rule></instance_attributes><instance_attributes id="p1-mon-i2"/></op>
        </operations>
        <meta_attributes id="p1-m"/>
        <meta_attributes id="p1-m2"><nvpair id="p1-m21" name="target-role" value="Started"/></meta_attributes>
        <instance_attributes id="p1-i"><nvpair id="p1-i1" name="fake" value="1"/></instance_attributes>
      </primitive>
      <template id="t" class="stonith" type="fence_x"><instance_attributes id="t-i"/><meta_attributes id="t-m"/></template>
      <primitive id="p2" template="t"><instance_attributes id-ref="p1-i"/><meta_attributes id-ref="p1-m2"/></primitive>
      <group id="g"><primitive id="p3" class="lsb" type="x"><operations><op id="p3-start" name="start" interval="0" requires="fencing"/></operations></primitive></group>
    </resources>
    <constraints><rsc_colocation id="c" rsc="p1" with-rsc="p3" score-attribute="w"/></constraints>
    <rsc_defaults><meta_attributes id="rd"><nvpair id="rd1" name="is-managed" value="true"/></meta_attributes></rsc_defaults>
  </configuration>
  <status/>
</cib>
