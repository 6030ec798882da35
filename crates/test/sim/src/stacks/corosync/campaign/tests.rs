use super::*;

#[test]
fn a_seed_is_one_plan() {
    assert_eq!(CorosyncCampaign.plan(7, None), CorosyncCampaign.plan(7, None));
    assert_ne!(CorosyncCampaign.plan(7, None).faults, CorosyncCampaign.plan(8, None).faults);
}

#[test]
fn plans_are_in_order_and_of_the_sizes_asked_for() {
    let plans: Vec<Plan> = (0..1000).map(|seed| CorosyncCampaign.plan(seed, None)).collect();
    assert!(plans.iter().all(|plan| plan.faults.is_sorted_by_key(|timed| timed.at)));
    let sizes: BTreeSet<u32> = plans.iter().map(|plan| plan.nodes).collect();
    assert!([2, 3, 5, 16, 32].iter().all(|size| sizes.contains(size)), "{sizes:?}");
}

#[test]
fn an_option_of_the_table_excuses_two_partitions_and_nothing_else() {
    let settings = |seed| {
        let plan = CorosyncCampaign.plan(seed, None);
        let mut settings = scenario::checkers::Settings::majority(plan.nodes);
        CorosyncCampaign.settings(&plan, &mut settings);
        (plan, settings)
    };
    for (plan, settings) in (0..300).map(settings) {
        let shape: &Shape = plan.shape.get();
        let ordered = plan.faults.iter().any(|timed| match &timed.fault {
            Fault::Order(_, order) => order.starts_with("expected"),
            _ => false,
        });
        if shape.quorum.is_empty() && !ordered && !removes_node(&plan) {
            assert!(!settings.may_split && settings.quorum > 0, "{}", plan.seed);
        }
        assert!(!(settings.may_split && settings.quorum > 0), "{}", plan.seed);
    }
}
