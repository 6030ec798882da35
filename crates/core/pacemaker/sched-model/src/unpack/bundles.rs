//! Bundles: what is made of one.

use std::sync::Arc;

use pcmk_types::score::INFINITY;

use super::resources::Invalid;
use crate::attributes::put;
use crate::bundle::{Configured, Connection};
use crate::cluster::Cluster;
use crate::flags::RscFlags;
use crate::ids::{NodeIdx, RscIdx};
use crate::node::NodeKind;
use crate::node_table::{Entry, NodeTable};
use crate::reasons::Cause;
use crate::resource::{Bundle, Replica, Variant};
use crate::role::Discovery;

/// How gladly a primitive runs in its own replica.
const OWN_REPLICA: i32 = 500;

impl Cluster {
    pub(super) fn unpack_bundle(&mut self, rsc: RscIdx) -> Result<(), Invalid> {
        let configured = self[rsc].def.bundle.clone().ok_or(Invalid)?;
        if configured.one_per_host {
            self[rsc].flags.clear(RscFlags::UNIQUE);
        }
        self[rsc].variant = Variant::Bundle(Bundle {
            per_host: configured.replicas_per_host,
            configured: Arc::clone(&configured),
            child: None,
            replicas: Vec::new(),
        });
        let child = match &configured.clone {
            Some(clone) => Some(self.unpack_resource(clone, None, Some(rsc))?),
            None => None,
        };
        let inner: Vec<Option<RscIdx>> = match child {
            Some(child) => self[child].children.iter().copied().map(Some).collect(),
            None => vec![None; usize::try_from(configured.replicas).unwrap_or(0)],
        };
        if let Some(child) = child {
            self.set_bundle_child(rsc, child);
        }
        let addresses = configured.addresses(inner.len());
        let prefix = Arc::clone(&self[rsc].id);
        let entries = configured.host_entries(&prefix, &addresses);
        let all = inner.into_iter().zip(addresses).enumerate();
        for (offset, (inner, address)) in all {
            let seed = Seed { configured: &configured, prefix: &prefix, offset, address };
            let replica = self.make_replica(rsc, &seed, inner, &entries)?;
            if let Variant::Bundle(bundle) = &mut self[rsc].variant {
                bundle.replicas.push(replica);
            }
        }
        if let Some(child) = child {
            self[rsc].children.push(child);
        }
        Ok(())
    }

    /// What the primitives inside tell the bundle.
    fn set_bundle_child(&mut self, rsc: RscIdx, child: RscIdx) {
        if let Variant::Bundle(bundle) = &mut self[rsc].variant {
            bundle.child = Some(child);
        }
        let mut target = None;
        for instance in self[child].children.clone() {
            self[instance].exclusive_discovery = true;
            if self[instance].is(RscFlags::NOTIFY) {
                self[child].flags.set(RscFlags::NOTIFY);
            }
            target = self[instance].meta("container-attribute-target").map(str::to_owned);
        }
        if let Some(target) = target {
            put(&mut self[rsc].meta, "container-attribute-target", &target);
            put(&mut self[child].meta, "container-attribute-target", &target);
        }
    }

    fn make_replica(
        &mut self,
        rsc: RscIdx,
        seed: &Seed<'_>,
        inner: Option<RscIdx>,
        host_entries: &str,
    ) -> Result<Replica, Invalid> {
        let Seed { configured, prefix, offset, address } = seed;
        let address = address.as_deref();
        let container = configured.container(prefix, *offset, address, host_entries);
        let container = Arc::new(container.ok_or(Invalid)?);
        let container = self.unpack_resource(&container, None, Some(rsc))?;
        self[container].flags.set(RscFlags::REPLICA_CONTAINER);
        self[rsc].children.push(container);
        let ip = match address {
            Some(address) if configured.ip_range_start.is_some() => {
                let def = Arc::new(configured.address(prefix, *offset, address).ok_or(Invalid)?);
                let ip = self.unpack_resource(&def, None, Some(rsc))?;
                self[rsc].children.push(ip);
                Some(ip)
            }
            _ => None,
        };
        let mut replica = Replica {
            offset: *offset,
            ip_address: address.map(str::to_owned),
            node: None,
            ip,
            child: inner,
            container,
            remote: None,
        };
        if let Some(inner) = inner {
            if configured.has_network() {
                let (node, remote) = self.make_connection(rsc, seed, inner, container)?;
                (replica.node, replica.remote) = (Some(node), Some(remote));
            }
            if let Some(address) = address {
                put(&mut self[inner].meta, "external-ip", address);
            }
            let taken = std::mem::take(&mut self[inner].utilization);
            self[inner].utilization = std::mem::replace(&mut self[container].utilization, taken);
        }
        if let Some(remote) = replica.remote {
            self[remote].flags.set(RscFlags::REMOTE_NESTING_ALLOWED);
        }
        Ok(replica)
    }

    /// The node that a replica is, and the connection to it.
    fn make_connection(
        &mut self,
        rsc: RscIdx,
        seed: &Seed<'_>,
        inner: RscIdx,
        container: RscIdx,
    ) -> Result<(NodeIdx, RscIdx), Invalid> {
        let Seed { configured, prefix, offset, address } = seed;
        let mut name = format!("{prefix}-{offset}");
        if self.find(&name).is_some() {
            name = format!("pcmk-internal-{}-remote-{offset}", self[inner].id);
        }
        let container_id = Arc::clone(&self[container].id);
        let connection = Connection {
            name: &name,
            container: Some(&container_id),
            server: Some(address.as_deref().unwrap_or("#uname")),
            port: Some(configured.port()),
            ..Connection::default()
        };
        let definition = Arc::new(connection.definition().ok_or(Invalid)?);
        let node = match self.node_named(&name) {
            Some(node) => {
                self[node].score = -INFINITY;
                node
            }
            None => self.create_node(&name, &name, NodeKind::Remote, -INFINITY),
        };
        self[node].discovery = Discovery::Never;
        self.because(|cluster| {
            let text = format!("{name} is reserved for bundle {}", cluster[rsc].id);
            Cause::new("bundle", text).of(cluster, rsc)
        });
        for other in self.top.clone() {
            self.forbid_node(other, node);
        }
        let entry = |score| Entry::scored(score, Discovery::Exclusive);
        let mut allowed = NodeTable::default();
        allowed.insert(node, entry(OWN_REPLICA));
        self[inner].allowed = allowed;
        self.settle(inner);
        if let Some(clone) = self[inner].parent {
            self[clone].allowed.insert(node, entry(-INFINITY));
            self.settle(clone);
        }
        let remote = self.unpack_resource(&definition, None, Some(rsc))?;
        for node in self[remote].allowed.nodes() {
            if self[node].is_remote()
                && let Some(entry) = self[remote].allowed.get_mut(node)
            {
                entry.score = -INFINITY;
            }
        }
        self.because(|cluster| {
            let text = "a bundle's connection cannot run on Pacemaker Remote nodes";
            Cause::new("remote", text).of(cluster, rsc)
        });
        self.settle(remote);
        self[node].connection = Some(remote);
        self[remote].container = Some(container);
        put(&mut self[node].attrs, "#kind", "container");
        self[rsc].children.push(remote);
        Ok((node, remote))
    }

    /// Keeps a resource, and all that is in it, from a node and from being looked for there.
    fn forbid_node(&mut self, rsc: RscIdx, node: NodeIdx) {
        if let Some(entry) = self[rsc].allowed.get_mut(node) {
            entry.score = -INFINITY;
            entry.discovery = Discovery::Never;
        }
        self.settle(rsc);
        for child in self[rsc].children.clone() {
            self.forbid_node(child, node);
        }
    }
}

/// What a replica is made of.
struct Seed<'a> {
    configured: &'a Configured,
    prefix: &'a str,
    offset: usize,
    address: Option<String>,
}
