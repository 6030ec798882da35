//! Sends client requests to a standalone CIB manager. Each line is `root`, `reader` or `member`, a
//! space, and the request. The daemon must not panic, and the CIB's version must never decrease.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

use based::{Based, Config, StorageConfig};
use cib::Cib;
use messaging::ipc::{Codec, Flags, Users};
use pcmk_types::FeatureSet;
use sansio::edge::{Conn, Credentials, FilesFailed, Input, Output};
use sansio::{Cancel, Core, Job, Mono, Now, Wall};
use testkit::disk::SimDirectory;

const CIB: &[u8] = br#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="9" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="o"><nvpair id="o-1" name="enable-acl" value="true"/><nvpair id="o-2" name="secret" value="swordfish"/></cluster_property_set></crm_config><nodes/><resources/><constraints/><acls><acl_target id="alice"><role id="r"/></acl_target><acl_role id="r"><acl_permission id="r-1" kind="read" xpath="//crm_config"/><acl_permission id="r-2" kind="deny" reference="o-2"/></acl_role></acls></configuration></cib>"#;

struct Names;

impl Users for Names {
    fn name(&self, uid: u32) -> Option<String> {
        Some(if uid == 0 { "root" } else { "alice" }.into())
    }
}

fn now() -> Now {
    Now { mono: Mono(1), wall: Wall(0), utc_offset_s: 0 }
}

/// Delivers an input, and executes the resulting file operations and jobs until none are left.
fn feed(based: &mut Based, directory: &mut SimDirectory, first: Option<<Based as Core>::Input>) {
    let mut inputs: VecDeque<_> = first.into_iter().collect();
    loop {
        while let Some(output) = based.poll_output() {
            match output {
                Output::Files { id, steps, .. } => {
                    let mut found = Vec::new();
                    let mut outcome = Ok(());
                    for (step, number) in steps.iter().zip(0..) {
                        match directory.perform(step, &mut |_| {}) {
                            Ok(what) => found.extend(what),
                            Err(error) => {
                                outcome = Err(FilesFailed { step: number, error });
                                break;
                            }
                        }
                    }
                    inputs.push_back(Input::FilesDone { id, outcome: outcome.map(|()| found) });
                }
                Output::Job { id, job } => {
                    let outcome = job.run(&Cancel::new(&|| false));
                    inputs.push_back(Input::JobDone { id, outcome });
                }
                _ => {}
            }
        }
        let Some(input) = inputs.pop_front() else { return };
        based.handle(now(), input);
    }
}

/// Returns whether a request changed the CIB.
pub(super) fn run(bytes: &[u8]) -> bool {
    let config = Config {
        cluster: None,
        codec: Codec::default(),
        cluster_uid: Some(189),
        seed: 7,
        feature_limit: FeatureSet::HIGHEST,
        newest_schema: schema::Version::new(3, 9),
        files: StorageConfig { writes: false, ..StorageConfig::new(Path::new("/cib"), [0; 16]) },
    };
    let mut directory = SimDirectory::new();
    let file = cib_store::text::base_text(Cib::parse(CIB).expect("well-formed").document());
    directory.put("cib.xml", &file.text);
    directory.put("cib.xml.sig", file.digest.as_bytes());
    let mut based = Based::new(now(), config, Arc::new(Names));
    feed(&mut based, &mut directory, None);
    let initial = based.cib().version();
    assert_eq!(based.cib().document().root().attr("epoch"), Some("9"), "the CIB was not loaded");
    for (conn, (service, uid)) in
        [("cib_rw", 0), ("cib_ro", 0), ("cib_rw", 1000)].iter().enumerate()
    {
        let peer = Credentials { pid: 1, uid: *uid, gid: 0 };
        let (conn, service) = (Conn((1 << 32) + conn as u64), (*service).into());
        feed(&mut based, &mut directory, Some(Input::Accepted { conn, service, peer }));
    }
    for (line, number) in bytes.split(|byte| *byte == b'\n').zip(1..) {
        let user = ["root ", "reader ", "member "]
            .iter()
            .position(|user| line.starts_with(user.as_bytes()));
        let Some(user) = user else { continue };
        let at = line.iter().position(|byte| *byte == b' ').unwrap_or(0);
        let Ok(frame) = Codec::default().request(number, Flags::CLIENT_RESPONSE, &line[at + 1..])
        else {
            continue;
        };
        let before = based.cib().version();
        let conn = Conn((1 << 32) + user as u64);
        feed(&mut based, &mut directory, Some(Input::Frame { conn, frame }));
        assert!(based.cib().version() >= before);
    }
    based.cib().version() > initial
}
