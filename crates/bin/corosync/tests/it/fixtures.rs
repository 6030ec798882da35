//! The daemon continues from the state files of every release; see `tests/fixtures`.

use crate::node::{SYSTOLE, before_start, printed};

const SESSION: &str = r#"
set -e
cp "$FIXTURE"/* /var/lib/corosync
corosync-keygen >/dev/null
sed -i -e 's/^totem {/&\n crypto_cipher: aes256\n crypto_hash: sha256/' \
    -e 's/^quorum {/&\n expected_votes_tracking: 1/' /etc/corosync/corosync.conf
start
wait_until sh -c 'corosync-quorumtool -s | grep -q "Nodes: *1"'
corosync-quorumtool -s || true
echo "Datagram start: $(od -An -tu8 /var/lib/corosync/datagram_start_1)"
"#;

fn stored(release: &str, file: &str) -> u64 {
    let bytes = std::fs::read(testkit::fixture(release).join("corosync").join(file)).unwrap();
    u64::from_le_bytes(bytes.try_into().unwrap())
}

#[test]
fn ring_id_tracked_votes_and_datagram_start_of_each_release_are_continued() {
    for release in testkit::RELEASES {
        println!("fixtures: {release}");
        let session = format!(
            "FIXTURE='{}'\n{SESSION}",
            testkit::fixture(release).join("corosync").display()
        );
        let output = printed(&before_start(SYSTOLE, &session));
        let value = |label: &str| {
            let found = output.lines().find_map(|line| line.strip_prefix(label));
            found.unwrap_or_else(|| panic!("no {label} in\n{output}")).trim()
        };
        let sequence =
            u64::from_str_radix(value("Ring ID:").strip_prefix("1.").unwrap(), 16).unwrap();
        assert!(sequence > stored(release, "ringid_1"), "a ring ID could repeat:\n{output}");
        // The node list has only two nodes.
        assert_eq!(value("Expected votes:"), "5");
        assert_eq!(value("Datagram start:").parse(), Ok(stored(release, "datagram_start_1") + 1));
    }
}
