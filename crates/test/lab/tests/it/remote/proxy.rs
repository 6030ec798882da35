//! What a remote node gets through the IPC proxy, apart from the requests of single tools.

use super::Pair;
use super::fixture::{CONNECTION_OPS, REMOTE, RemoteLab};

/// Thirty copies of a CIB of 1 MB are far more than the stream's queue holds.
pub(super) fn burst_of_queries(pair: Pair) {
    let lab = RemoteLab::with_service(pair.spec());
    let pair_of = "<nvpair id=\\\"p&\\\" name=\\\"p&\\\" value=\\\"$(printf %01000d 0)\\\"/>";
    lab.ok(
        1,
        &format!(
            "{{ echo '<cluster_property_set id=\"padding\">'; seq 1000 | sed \"s|.*|{pair_of}|\"; \
             echo '</cluster_property_set>'; }} | cibadmin --create --scope crm_config --xml-pipe"
        ),
    );
    lab.settle(1);
    let query = "cibadmin --query --timeout 100 | grep -c 'name=\"p1000\"'";
    let answers = lab.ok(REMOTE, &format!("for i in $(seq 30); do {query} & done; wait"));
    assert_eq!(answers.lines().collect::<Vec<_>>(), ["1"; 30]);
    lab.assert_healthy();
}

/// The node's newest schema is older than the cluster's.
pub(super) fn schemas_are_fetched(pair: Pair) {
    let lab = RemoteLab::boot(pair.spec());
    lab.ok(
        REMOTE,
        "mkdir /root/schemas && cp /usr/share/pacemaker/*.rng /root/schemas && \
         rm -f /root/schemas/pacemaker-3.9.rng /root/schemas/pacemaker-3.10.rng && \
         echo PCMK_schema_directory=/root/schemas >>/etc/default/pacemaker",
    );
    lab.start_nodes("1,2,3");
    lab.add_connection("", CONNECTION_OPS);
    lab.wait(REMOTE, "test -e /var/lib/pacemaker/schemas/pacemaker-3.9.rng");
    let validate = "xmllint --noout --relaxng /var/lib/pacemaker/schemas/pacemaker-3.9.rng -";
    lab.ok(REMOTE, &format!("cibadmin --query | {validate}"));
    lab.ok(REMOTE, "test ! -e /var/lib/pacemaker/schemas/pacemaker-3.8.rng");
}
