//! The services that are migrating to this node, from the DC's announcement until an action has
//! accounted for them.

use cib_status::EXPECTED_ARRIVAL;
use claims::Claim;
use ha_xml::{NodeId, NodeRef};
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::Task;

use crate::local_resources::claims::with_call;
use crate::local_resources::op::{Agent, Op, Parameters, agent_of};
use crate::local_resources::resources::LocalResources;

/// Systole's message with a `migrate_from` that the receiver must not execute yet.
pub(crate) const EXPECT_ARRIVAL: &str = "expect_arrival";

impl LocalResources {
    /// [CLAIM-12] Records a service whose migration to this node begins.
    pub(crate) fn expect_arrival(&mut self, action: Option<NodeRef<'_>>) {
        let Some((action, primitive)) = action.and_then(|it| Some((it, it.child("primitive")?)))
        else {
            return;
        };
        let Some((rsc, agent)) = primitive.xml_id().zip(Agent::read(primitive)) else { return };
        // A connection has no state that could arrive without its `migrate_from`.
        if agent.is_connection() {
            return;
        }
        let Agent { class, provider, name } = self.recorded_agent(rsc).unwrap_or(agent);
        let parameters = Op::read(action, rsc, &Task::MigrateFrom, None).agent_parameters();
        let arrival = Claim::new(claims::Agent { class, provider, name }, parameters);
        if self.executor_keeps_claims {
            self.link.expect_arrival(&mut self.out, rsc, &arrival);
        }
        let (mut update, resource) = self.history_update(rsc, &agent_of(&arrival));
        self.claims.expect_arrival(rsc.to_owned(), arrival);
        let last = self.last_result(rsc);
        self.add_expected_arrival(&mut update, resource, rsc, last);
        // The new host of a migrated connection has not seen the results that the CIB has.
        let announced = action.attr(EXPECTED_ARRIVAL);
        if let Some(call) = announced.filter(|_| self.node.is_remote && last.is_none()) {
            update.set_on(resource, EXPECTED_ARRIVAL, call);
        }
        self.modify_status(update);
    }

    /// Writes the mark of one resource, or of all, into the CIB.
    pub(crate) fn write_expected_arrivals(&mut self, rsc: Option<&str>) {
        let selected = self.claims.arrivals().filter(|(id, _)| rsc.is_none_or(|rsc| rsc == *id));
        let updates = selected.map(|(rsc, arrival)| {
            let (mut xml, resource) = self.history_update(rsc, &agent_of(arrival));
            self.add_expected_arrival(&mut xml, resource, rsc, self.last_result(rsc));
            xml
        });
        for update in updates.collect::<Vec<_>>() {
            self.modify_status(update);
        }
    }

    /// [CLAIM-14] Marks a history, whose last result is `last`, if the service may arrive after it.
    pub(crate) fn add_expected_arrival(
        &self,
        xml: &mut XmlBuilder,
        resource: NodeId,
        rsc: &str,
        last: Option<&Op>,
    ) {
        if self.claims.arrival(rsc).is_some() {
            xml.set_on(resource, EXPECTED_ARRIVAL, &last.map_or(0, |op| op.call_id).to_string());
        }
    }

    /// The parameters of a migration that was announced to this node, if `task` is the
    /// `migrate_from` or a stop. A repeated `migrate_from` gets the parameters of the first, which
    /// has claimed the service.
    pub(crate) fn migration_parameters(&self, rsc: &str, task: &Task) -> Option<Parameters> {
        let ends_migration = matches!(task, Task::MigrateFrom | Task::Stop);
        let announced = ends_migration.then(|| self.claims.arrival(rsc))?;
        let arrived =
            self.claims.get(rsc).filter(|it| *task == Task::MigrateFrom && it.migration.is_none());
        announced.map(|it| &it.parameters).or_else(|| Some(&arrived?.parameters)).cloned()
    }

    /// Applies an action that is about to run to the resource's expected arrival, as the executor does.
    pub(crate) fn update_arrival(&mut self, op: &Op, agent: &Agent) {
        with_call(op, agent, |call| self.claims.update_arrival(call));
    }
}
