//! The cluster's options that this daemon reads, in the form of agents' metadata.

/// What `metadata` prints. Tools compare names, types and defaults; the words
/// are our own.
pub(crate) const METADATA: &str = r#"<?xml version="1.0"?>
<resource-agent name="pacemaker-based" version="2.1.9">
  <version>1.1</version>
  <longdesc lang="en">Options of the cluster that the CIB manager reads</longdesc>
  <shortdesc lang="en">Options of the CIB manager</shortdesc>
  <parameters>
    <parameter name="enable-acl">
      <longdesc lang="en">Whether users other than root and hacluster see and change only what access control lists let them</longdesc>
      <shortdesc lang="en">Whether access control lists are in force</shortdesc>
      <content type="boolean" default="false"/>
    </parameter>
    <parameter name="cluster-ipc-limit">
      <longdesc lang="en">How many messages may wait for a cluster daemon before it is evicted. Systole always allows 1048576 messages or 256 MiB, so this option never needs to be raised.</longdesc>
      <shortdesc lang="en">Messages that may wait for a daemon before it is evicted</shortdesc>
      <content type="integer" default="500"/>
    </parameter>
  </parameters>
</resource-agent>
"#;
