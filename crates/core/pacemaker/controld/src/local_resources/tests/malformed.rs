//! Malformed requests and executor messages.

use sansio::Rng;

use super::bench::{Bench, action};

/// Randomly corrupted messages cause no panic, not even in a valid request that follows them.
#[test]
fn malformed_messages_do_not_affect_other_resources() {
    let mut rng = Rng::new(7);
    let event = "<lrmd_notify lrmd_op='lrmd_rsc_exec' lrmd_rsc_id='web' lrmd_callid='2' \
                 lrmd_rsc_action='start' lrmd_exec_rc='0' lrmd_exec_op_status='0' \
                 lrmd_rsc_interval='0' lrmd_timeout='5'><attributes a='b'/></lrmd_notify>";
    for _ in 0..300 {
        let mut bench = Bench::new();
        bench.execute("start", "");
        for _ in 0..5 {
            let mut text = action("web", "start", 0, "CRM_meta_interval='5'").into_bytes();
            let mut message = event.as_bytes().to_vec();
            for bytes in [&mut text, &mut message] {
                for _ in 0..=rng.below(3) {
                    let at = usize::try_from(rng.below(bytes.len() as u64)).expect("small");
                    bytes[at] = b"<>'0-9/ax :;"[usize::try_from(rng.below(12)).expect("small")];
                }
            }
            if ha_xml::Document::parse(&text).is_ok() {
                let task = ["lrm_invoke", "lrm_delete", "lrm_fail", "reprobe"];
                let task = task[usize::try_from(rng.below(4)).expect("small")];
                let text = String::from_utf8(text).expect("it was parsed");
                bench.send(task, "crm_resource", None, &text);
            }
            bench.resources.on_notification(bench.now, &message);
            let id = i32::try_from(rng.below(9)).expect("small");
            bench.resources.on_response(bench.now, id, &message);
            bench.settle();
        }
        bench.execute_on("honest", "monitor", "probe");
        let _ = bench.outputs();
    }
}
