//! Command lines for a running CIB manager. They run in order, and each depends on the earlier
//! ones.

/// The CIB that `cibadmin` works on.
pub(crate) const CIB: &str = include_str!("../../../../../bin/pcmk-tools/tests/it/cib.xml");

/// The CIB that `crm_attribute` and `crm_ticket` work on.
pub(crate) const CIB_OF_VALUES: &str =
    include_str!("../../../../../bin/pcmk-tools/tests/it/values.xml");

/// Commands of `cibadmin` and `crm_shadow`, for [`CIB`].
pub(crate) const CIBADMIN: &[&str] = &[
    "cibadmin -Q",
    "cibadmin -R -x cib.xml",
    "cibadmin -Q",
    "cibadmin -Q -s",
    "cibadmin -Ql",
    "cibadmin -Q -o resources",
    "cibadmin -Q -s -o nonsense",
    "cibadmin -Q -o nonsense",
    "cibadmin -Q -A //node -e",
    "cibadmin -Q -A //nothing",
    "cibadmin -s -Q -A //nothing",
    "cibadmin -Q -n -o nodes",
    "cibadmin -Q -N lone -o nodes",
    "cibadmin -C -o resources -x in.xml",
    "cibadmin -C -o resources -x in.xml",
    "cibadmin -s -C -o resources -x in.xml",
    "cibadmin -C -o nodes -x in.xml",
    "cibadmin -s -C -o nodes -x in.xml",
    "cibadmin -M -X '<primitive id=\"p1\" description=\"d\"/>'",
    "cibadmin -M -X '<nvpair id=\"no\" value=\"1\"/>'",
    "cibadmin -M -c -o crm_config -X '<cluster_property_set id=\"o\"><nvpair id=\"o-3\" name=\"z\" value=\"1\"/></cluster_property_set>'",
    "cibadmin -M -X '<cib admin_epoch=\"admin_epoch++\"/>'",
    "cibadmin -R -x cib.xml",
    "cibadmin -R -s -x cib.xml",
    "cibadmin -R -o nodes -X '<nodes><node id=\"9\" uname=\"i\"/></nodes>'",
    "cibadmin -D -X '<node id=\"9\"/>'",
    "cibadmin -D -X '<node id=\"77\"/>'",
    "cibadmin -D -A //nvpair[@name=\"z\"]",
    "cibadmin -d -f -A //nvpair",
    "cibadmin -B",
    "cibadmin -s -B -V",
    "cibadmin -P -X '<diff format=\"2\"><version><source admin_epoch=\"9\" epoch=\"1\" num_updates=\"0\"/><target admin_epoch=\"9\" epoch=\"2\" num_updates=\"0\"/></version></diff>'",
    "cibadmin -Q -U hacluster -o nodes",
    "cibadmin -Q -o status",
    "cibadmin -u -f -t 1",
    "crm_shadow -b -c try",
    "crm_shadow -b -r try",
    "crm_shadow -C try -f",
    "cibadmin -Q",
    "cibadmin -E -f",
    "cibadmin -Q",
];

/// Commands of `crm_attribute` and `crm_ticket`, for [`CIB_OF_VALUES`].
pub(crate) const VALUES: &[&str] = &[
    "cibadmin -R -x cib.xml",
    "crm_attribute",
    "crm_attribute -n stonith-enabled -v false",
    "crm_attribute -n new -v 1",
    "crm_attribute -n new -v 2",
    "crm_attribute -n new -G -q",
    "crm_attribute -n dup -v 3",
    "crm_attribute -n new -D",
    "crm_attribute -N n2 -n place -v hall",
    "crm_attribute -N N2 -n place",
    "crm_attribute -N n1 -z -n cpu -v 9",
    "crm_attribute -N n1 -P . -G",
    "crm_attribute -N nobody -n x",
    "crm_attribute -t op_defaults -N n1 -n timeout -v 9s",
    "crm_attribute -t resources -N n1 -n x -v 1",
    "crm_attribute -t tickets -n t -v 1",
    "crm_attribute -l reboot -N n1 -n probe_complete",
    "crm_attribute -l reboot -N n1 -n probe_complete -v false",
    "crm_attribute -l reboot -N n1 -P ^fail -D",
    "crm_attribute -l reboot -n x",
    "crm_attribute -N n1 -p db -v 5",
    "crm_ticket -l",
    "crm_ticket -t a -g",
    "crm_ticket -t a -S x -v 1",
    "crm_ticket -t a -S y -v 2 -D x",
    "crm_ticket -t a -L",
    "crm_ticket -t a -q",
    "crm_ticket -t a -C",
    "cibadmin -Q",
];

/// The pcs and crmsh commands of the default run. Each starts a Python interpreter, so the full
/// list is a long test.
pub(crate) const SHELLS: &[&str] = &[
    "pcs property set stonith-enabled=false",
    "pcs cluster cib now.xml",
    "cp now.xml old.xml",
    "pcs -f now.xml resource create d3 ocf:heartbeat:Dummy --force",
    "pcs cluster cib-push now.xml diff-against=old.xml",
    "crm cib new try",
    "crm -c try configure primitive c2 ocf:heartbeat:Dummy",
    "crm cib commit try",
    "crm configure show xml",
];

/// The full list of pcs and crmsh commands.
pub(crate) const ALL_SHELLS: &[&str] = &[
    "pcs cluster cib whole.xml",
    "pcs property set stonith-enabled=false no-quorum-policy=ignore",
    "pcs resource create d1 ocf:heartbeat:Dummy --force",
    "pcs resource create d1 ocf:heartbeat:Dummy --force",
    "pcs -f whole.xml resource create d2 ocf:heartbeat:Dummy --force",
    "pcs cluster cib-push whole.xml",
    "pcs cluster cib now.xml",
    "cp now.xml old.xml",
    "pcs -f now.xml resource create d3 ocf:heartbeat:Dummy --force",
    "pcs cluster cib-push now.xml diff-against=old.xml",
    "pcs -f now.xml cluster verify --full",
    "pcs cluster cib-upgrade",
    "pcs cluster cib --config",
    "crm configure show",
    "crm configure property maintenance-mode=true",
    "crm configure primitive c1 ocf:heartbeat:Dummy op monitor interval=20s",
    "crm configure primitive c1 ocf:heartbeat:Dummy",
    "crm configure group g1 d3 c1",
    "crm cib new try",
    "crm -c try configure primitive c2 ocf:heartbeat:Dummy",
    "crm cib list",
    "crm cib commit try",
    "crm configure verify",
    "crm configure show xml",
    "crm configure delete g1",
    "pcs cluster cib",
];
