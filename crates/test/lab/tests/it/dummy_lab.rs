//! Three nodes with Systole and one Dummy resource, `d`.

use std::time::Duration;

use lab::layout::MachineLock;
use lab::{Lab, Mix, Spec};

use crate::support::{light, tree, wait_for};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(180);

pub(crate) struct DummyLab {
    pub(crate) inner: Lab,
    _machine: MachineLock,
}

impl DummyLab {
    /// Boots the nodes, calls `prepare`, and waits until all nodes have joined the cluster.
    pub(crate) fn start(prepare: impl FnOnce(&Self)) -> Self {
        let mut spec = Spec::new(3);
        (spec.mix, spec.dist) = (Mix::parse("ours").unwrap(), Some(tree()));
        let (inner, machine) = light(spec);
        let lab = Self { inner, _machine: machine };
        prepare(&lab);
        lab.inner.start_stack(&[1, 2, 3]).unwrap();
        let status = || lab.inner.run_in(1, &["crm_mon", "-1"]).unwrap_or_default();
        wait_for("all nodes online", TIMEOUT, || status().contains("Online: [ n1 n2 n3 ]"));
        lab
    }

    pub(crate) fn sh(&self, node: u32, script: &str) -> String {
        self.inner.run_in(node, &["sh", "-c", script]).unwrap()
    }

    /// Configures `d` with these preferred nodes, and waits until it runs on the first.
    pub(crate) fn add_dummy(&self, first: u32, second: u32) {
        let configuration = format!(
            "<configuration><resources><primitive id='d' class='ocf' provider='heartbeat' \
             type='Dummy'/></resources><constraints><rsc_location id='first' rsc='d' \
             node='n{first}' score='1000'/><rsc_location id='second' rsc='d' node='n{second}' \
             score='500'/></constraints></configuration>"
        );
        self.sh(1, &format!("cibadmin -M -c -o configuration -X \"{configuration}\""));
        self.wait_for_dummy(first);
    }

    pub(crate) fn runs_dummy(&self, node: u32) -> bool {
        self.inner.run_in(node, &["test", "-e", "/run/resource-agents/Dummy-d.state"]).is_ok()
    }

    pub(crate) fn wait_for_dummy(&self, node: u32) {
        wait_for(&format!("d on n{node}"), TIMEOUT, || self.runs_dummy(node));
    }
}
