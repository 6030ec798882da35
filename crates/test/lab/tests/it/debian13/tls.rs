//! Certificates and pre-shared keys between Systole and Pacemaker 3.

use lab::{NODE_SHARE, Spec, Suite};

use super::boot;
use crate::guides::cluster::{Cluster, TIMEOUT};
use crate::support::{tests, wait_for};

/// Gives every node a certificate of one authority, and makes its daemons use it.
fn use_certificates(cluster: &Cluster) {
    cluster.run(
        1,
        &format!(
            r"cd {NODE_SHARE}
            for name in ca node; do certtool -p --key-type rsa --outfile $name.key; done
            printf 'cn=CA\nca\ncert_signing_key\n' >ca.template
            certtool -s --load-privkey ca.key --template ca.template --outfile ca.pem
            printf 'cn=node\nsigning_key\nencryption_key\n' >node.template
            certtool -c --load-privkey node.key --template node.template --outfile node.pem \
                --load-ca-certificate ca.pem --load-ca-privkey ca.key"
        ),
    );
    let install = format!(
        "cd {NODE_SHARE}; install -D -o hacluster -m 600 -t /etc/keys ca.pem node.pem node.key
         rm -f /etc/pacemaker/authkey
         printf 'PCMK_%s\\n' {FILES} >>/etc/default/pacemaker"
    );
    cluster.nodes().for_each(|node| drop(cluster.run(node, &install)));
}

const FILES: &str =
    "ca_file=/etc/keys/ca.pem cert_file=/etc/keys/node.pem key_file=/etc/keys/node.key";

tests! {
    full_upstream_cluster_uses_certificates_with_our_remote_node: remote_node("n2=ours");
    full_cluster_of_ours_uses_certificates_with_our_remote_node: remote_node("ours");
    full_upstream_client_uses_certificates: cib_by_certificates("n1=ours");
    full_upstream_server_uses_certificates: cib_by_certificates("n2=ours");
    full_upstream_client_uses_a_key: cib_by_key("n1=ours");
    full_upstream_server_uses_a_key: cib_by_key("n2=ours");
}

fn remote_node(mix: &str) {
    let mut spec = Spec::with_remotes(1, 1);
    spec.cib.fencing = false;
    let cluster = boot(spec, Suite::Trixie, mix);
    use_certificates(&cluster);
    cluster.lab.start_stack(&[1, 2]).unwrap();
    cluster.wait_for_status(1, "Online: [ n1 ]");
    cluster.run(1, "pcs resource create n2 ocf:pacemaker:remote --force");
    cluster.wait_for_status(2, "RemoteOnline: [ n2 ]");
}

fn two_nodes(suite: Suite, mix: &str) -> Cluster {
    let mut spec = Spec::new(2);
    spec.cib.fencing = false;
    boot(spec, suite, mix)
}

/// n2 reads the CIB of n1 with these variables, and is refused without them.
fn assert_needs(cluster: &Cluster, variables: &str) {
    cluster
        .run(1, r#"sed -i 's/<cib /<cib remote-tls-port="9999" /' /var/lib/pacemaker/cib/cib.xml"#);
    cluster.lab.start_stack(&[1]).unwrap();
    cluster.wait_for_status(1, "Online: [ n1 ]");
    let query = |variables: &str| {
        // Despite its manual, upstream does not encrypt by default.
        let login = "CIB_encrypted=true CIB_server=n1 CIB_port=9999 CIB_user=hacluster CIB_passwd=hacluster";
        cluster.try_run(2, &format!("env {login} {variables} cibadmin --query"))
    };
    wait_for("the TLS port", TIMEOUT, || cluster.run(1, "ss -ltn").contains(":9999"));
    assert!(query(variables).unwrap().contains("remote-tls-port"));
    assert!(query("").is_err());
}

fn cib_by_certificates(mix: &str) {
    let cluster = two_nodes(Suite::Trixie, mix);
    use_certificates(&cluster);
    assert_needs(&cluster, &format!("$(printf 'CIB_%s ' {FILES})"));
}

fn cib_by_key(mix: &str) {
    let cluster = two_nodes(Suite::Sid, mix);
    // Debian unstable creates the account as expired.
    cluster.run(1, "usermod --expiredate '' hacluster");
    let key = "0123456789abcdef".repeat(4);
    let list = "/etc/pacemaker/cib-credentials";
    cluster.run(
        1,
        &format!("echo hacluster:{key} | install -D -o hacluster -m 600 /dev/stdin {list}"),
    );
    cluster.run(2, &format!("printf {key} | install -m 600 /dev/stdin /root/key"));
    assert_needs(&cluster, "CIB_key_file=/root/key");
}
