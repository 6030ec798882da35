use super::*;

fn parse(text: &str) -> Result<Command, String> {
    let args: Vec<String> = text.split_whitespace().map(String::from).collect();
    Command::parse(&args)
}

#[test]
fn valid_arguments_are_parsed() {
    assert_eq!(parse(""), Ok(Command::default()));
    let hour = Command { time: Some(Duration::from_secs(3600)), ..Command::default() };
    assert_eq!(parse("--for 1h"), Ok(hour));
    let seed = Command { seed: Some(7), trace: true, nodes: Some(5), ..Command::default() };
    assert_eq!(parse("--seed 7 --nodes 5 --trace"), Ok(seed));
    let file = Command { scenarios: vec!["a.scn".into()], seed: Some(2), ..Command::default() };
    assert_eq!(parse("--scenario a.scn --seed 2"), Ok(file));
}

#[test]
fn usage_errors_name_the_problem() {
    let why = |text| parse(text).unwrap_err();
    assert_eq!(why("--sedes 3"), "\"--sedes\" is not a known option");
    assert_eq!(why("--seeds"), "--seeds requires a value");
    assert_eq!(why("--seeds x"), "\"x\" is not a number");
    assert!(why("--seeds 0").contains("must be at least 1"));
    assert_eq!(why("--for 3"), "\"3\" is not a duration such as 90s, 10m or 1h");
    assert_eq!(why("--nodes 129"), "\"129\" is not a node count from 1 to 128");
    assert_eq!(
        why("--mutants --bench"),
        "use only one of --seed, --scenario, --mutants and --bench"
    );
    assert_eq!(why("--seeds 3 --for 1m"), "--seeds and --for cannot be combined");
    assert_eq!(why("--trace"), "--trace and --shrink require --seed or --scenario");
}
