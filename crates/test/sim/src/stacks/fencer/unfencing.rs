//! Tests of unfencing on a [`FencerCluster`].

use std::time::Duration;

use pcmk_proto::fencer::options;

use super::cluster::{DETECTION_TIME, DeviceBehaviour, FencerCluster};
use super::device;
use super::talks::{power, succeeded};

pub(super) fn unfencing() {
    let devices = [device("scsi1", &[]), device("scsi2", &[]), power("power", &[])];
    let mut sim = FencerCluster::new(3, 1, &devices);
    let call = sim.fence("n1", "n3", "on");
    assert!(succeeded(&mut sim, &call));
    let ons = sim.power_log.iter().filter(|entry| entry.ends_with(" on n3")).count();
    assert_eq!(ons, 2, "{:?}", sim.power_log);
    // Every unfencing device must succeed, so one failure fails the operation.
    let mut sim =
        FencerCluster::new(3, 1, &[device("scsi1", &[("switch", "bad")]), device("scsi2", &[])]);
    sim.behaviours.insert("bad".into(), DeviceBehaviour::Fails);
    let call = sim.fence("n1", "n3", "on");
    assert!(!succeeded(&mut sim, &call));
}

#[test]
fn all_devices_that_unfence_must_do_so() {
    unfencing();
}

#[test]
fn a_cloned_device_unfences_a_node_without_an_instance() {
    let mut sim = FencerCluster::new(3, 1, &[device("scsi:0", &[("switch", "scsi")])]);
    let instance =
        "<st_device_id id='scsi' agent='fence_scsi'><attributes switch='scsi'/></st_device_id>";
    let call = sim.request("n1", "st_device_register", options::SYNC, instance);
    assert!(succeeded(&mut sim, &call));
    let call = sim.fence("n1", "n3", "on");
    assert!(succeeded(&mut sim, &call), "{:?}", sim.reply(&call));
}

/// An upstream peer leaves the choice of devices to the node that executes the action.
pub(super) fn unfencing_for_a_peer() {
    let request = "<stonith_command t='stonith-ng' st_op='st_fence' st_callid='1' st_timeout='20' \
                   st_clientid='c' st_remote_op='r'><st_calldata><st_target st_target='n3' \
                   st_device_action='on' st_remote_op='r'/></st_calldata></stonith_command>";
    let ons = |first: &str| {
        let devices = [device("scsi1", &[("switch", first)]), device("scsi2", &[])];
        let mut sim = FencerCluster::new(3, 1, &devices);
        sim.behaviours.insert("bad".into(), DeviceBehaviour::Fails);
        sim.send("n2", Some("n3"), request);
        sim.run(Duration::from_secs(90));
        sim.power_log.iter().filter(|deed| deed.ends_with(" on n3")).count()
    };
    assert_eq!((ons("good"), ons("bad")), (2, 0));
}

#[test]
fn all_devices_that_unfence_must_do_so_for_a_peer() {
    unfencing_for_a_peer();
}

#[test]
pub(super) fn unfencing_fails_while_a_required_device_may_be_unknown() {
    for (host, is_present, succeeds) in
        [("n3", false, false), ("n3", true, false), ("n2", true, true)]
    {
        let devices = [device("scsi1", &[("pcmk_host_list", host)]), power("power", &[])];
        let mut sim = FencerCluster::new(3, 1, &devices);
        sim.behaviours.insert("metadata".into(), DeviceBehaviour::Fails);
        sim.crash("n1");
        sim.crash("n3");
        if !is_present {
            sim.partition(&[&["n1", "n2"], &["n3"]]);
        }
        sim.run(DETECTION_TIME * 2);
        let call = sim.fence("n1", "n3", "on");
        assert_eq!(succeeded(&mut sim, &call), succeeds, "{:?}", sim.reply(&call));
    }
}
