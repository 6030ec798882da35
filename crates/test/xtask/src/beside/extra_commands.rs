//! Commands that pcs, crmsh and resource agents run. Each case is tested with one of them.

/// The tool and arguments for a case. They are chosen by a hash of its name, so adding or removing
/// other cases does not change them.
pub(super) fn for_case(case: &str) -> (&'static str, &'static str) {
    let sum = |sum: usize, byte: u8| sum.wrapping_mul(31).wrapping_add(byte.into());
    let line = COMMANDS[case.bytes().fold(0, sum) % COMMANDS.len()];
    line.split_once(' ').unwrap_or((line, ""))
}

/// `{rsc}` and `{node}` are replaced as in [`super::COMMANDS`].
const COMMANDS: &[&str] = &[
    "crm_mon --one-shot --inactive --output-as xml",
    "crm_mon --one-shot --show-detail --show-node-attributes --failcounts",
    "crm_mon --one-shot --inactive --include none,resources --resource {rsc}",
    "crm_mon --one-shot --include none,resources --node {node}",
    "crm_mon -1 -n -r -o -t -f",
    "crm_mon -1 -j -n",
    "crm_mon -1 -bD",
    "crm_mon -1 -c -Q",
    "crm_mon -1 -s",
    "crm_mon -1 -ncrft --output-as=html",
    "crm_mon -1 -R -b -r",
    "crm_mon --output-as=xml -r -A -f -o -t -c -L -R",
    "crm_mon -1 --node={node} -r",
    "cibadmin --local --query",
    "cibadmin -l -Q --scope=constraints",
    "cibadmin -Q --scope crm_config",
    "cibadmin -Ql -o status",
    "cibadmin -Q --xpath //primitive",
    "cibadmin -Q -e -A //resources",
    "cibadmin --delete-all --force --xpath=/cib/configuration/nodes/node[@uname='{node}']",
    "cibadmin --delete-all --force --xpath=//node_state[@uname='{node}']",
    "cibadmin --upgrade --force",
    "cibadmin -B",
    "crm_simulate -L",
    "crm_simulate -LS",
    "crm_simulate -Lj",
    "crm_resource --list",
    "crm_resource --list-raw",
    "crm_resource --list --output-as=xml",
    "crm_resource --list-operations",
    "crm_resource -o -r {rsc}",
    "crm_resource --locate --resource {rsc}",
    "crm_resource -W -r {rsc} --output-as=xml",
    "crm_resource --query-xml --resource {rsc}",
    "crm_resource -w -r {rsc}",
    "crm_resource -a -r {rsc} --output-as=xml",
    "crm_resource -A -r {rsc} --output-as=xml",
    "crm_resource -Y -N {node}",
    "crm_resource -Y -r {rsc} --output-as=xml",
    "crm_resource --digests --resource {rsc} --node {node} --output-as=xml",
    "crm_resource --move --resource {rsc}",
    "crm_resource --move --resource {rsc} --node {node}",
    "crm_resource --move --resource {rsc} --node {node} --master",
    "crm_resource --ban --resource {rsc}",
    "crm_resource --clear --resource {rsc}",
    "crm_resource --clear --resource {rsc} --expired",
    "crm_resource -r {rsc} -m -p target-role -v Stopped",
    "crm_resource -r {rsc} --meta --get-parameter is-managed",
    "crm_resource -r {rsc} --meta -p maintenance -v true",
    "crm_resource -r {rsc} --meta --delete-parameter target-role",
    "crm_resource -r {rsc} --utilization -g cpu",
    "crm_resource -r {rsc} -g ip",
    "crm_resource --refresh --node {node}",
    "crm_attribute -t nodes --node {node} --name standby --update on",
    "crm_attribute -t nodes -N {node} -n standby -G",
    "crm_attribute -t status -N {node} -n terminate -v true",
    "crm_attribute -Gq -t crm_config -n no-quorum-policy",
    "crm_attribute --attr-name no-quorum-policy --delete-attr",
    "crm_attribute -N {node} -z -n cpu -v 8",
    "crm_failcount -G -r {rsc} -N {node}",
    "crm_standby -G -N {node}",
    "crm_ticket --details",
    "crm_rule --check --rule none",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inputs_have_lines_of_their_own() {
        let lines = (0..2000).map(|number| for_case(&format!("case-{number}")));
        let lines = lines.collect::<std::collections::BTreeSet<_>>();
        assert_eq!(lines.len(), COMMANDS.len());
        assert!(lines.iter().all(|(tool, args)| !tool.is_empty() && !args.is_empty()));
    }
}
