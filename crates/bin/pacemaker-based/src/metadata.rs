//! The cluster's options that this daemon reads, in the form of agents' metadata.

/// What `metadata` prints. Tools compare names, types and defaults; the words
/// are our own.
pub(crate) const METADATA: &str = r#"<?xml version="1.0"?>
<resource-agent name="pacemaker-based" version="2.1.9">
  <version>1.1</version>
  <longdesc lang="en">Cluster options that the CIB manager uses</longdesc>
  <shortdesc lang="en">CIB manager options</shortdesc>
  <parameters>
    <parameter name="enable-acl">
      <longdesc lang="en">If true, users other than root and hacluster can read and change only the parts of the CIB that their ACL roles allow. If false, every member of the haclient group has full access.</longdesc>
      <shortdesc lang="en">Whether access control lists (ACLs) are enforced</shortdesc>
      <content type="boolean" default="false"/>
    </parameter>
    <parameter name="cluster-ipc-limit">
      <longdesc lang="en">Systole always allows its daemons a backlog of 1048576 messages or 256 MiB, so this option does not have to be raised. It matters only on nodes that run upstream Pacemaker.</longdesc>
      <shortdesc lang="en">Number of queued IPC messages at which a cluster daemon is disconnected</shortdesc>
      <content type="integer" default="500"/>
    </parameter>
  </parameters>
</resource-agent>
"#;
