use super::*;
use crate::VERSIONS;

fn fails(text: &str) -> String {
    try_definitions(text, Version::new(3, 0)).unwrap_err().to_string()
}

#[test]
fn every_version_can_be_read() {
    for version in VERSIONS {
        let definitions = definitions(version);
        assert!(matches!(definitions["cib"], Pattern::Element(..)), "{version}");
    }
}

#[test]
fn errors_name_the_line_and_reason() {
    assert_eq!(fails("a = @x"), "cib.schema:0: cib is not defined");
    assert_eq!(fails("cib = x\n"), "cib.schema:1: x is not defined");
    assert_eq!(fails("\ncib = @a: colour"), "cib.schema:2: colour is not a type");
    assert_eq!(
        fails("cib = @a, @b | @c"),
        "cib.schema:1: different joins side by side: use parentheses"
    );
    assert_eq!(fails("cib = [3] @a"), "cib.schema:1: odd versions");
    assert_eq!(fails("cib = @a\ncib = @b"), "cib.schema:2: cib is defined twice");
    assert_eq!(fails("cib = element a { @b"), "cib.schema:1: '}' is missing");
    assert_eq!(fails("cib = %"), "cib.schema:1: stray character '%'");
    assert_eq!(
        fails("cib = ([..1.0] @a | [1.2..2.0] @b)"),
        "cib.schema:1: nothing is left to choose"
    );
}

#[test]
fn guards_and_parameters_are_gone() {
    let text = "
        type word = (a | [3.0..] b | [..2.9] c)
        cib = element cib { f(x), f(y), [..2.10] @old, [3.0..] @new: word }
        f(P) = @name, P?
        x = @x
        y = @y: (<integer> | INFINITY | +INFINITY)
    ";
    let definitions = try_definitions(text, Version::new(3, 0)).unwrap();
    let names: Vec<_> = definitions.keys().map(String::as_str).collect();
    assert_eq!(names, ["cib", "f.x", "f.y", "x", "y"]);
    let Pattern::Element(_, body) = &definitions["cib"] else { panic!() };
    let Pattern::Sequence(parts) = &**body else { panic!() };
    let words = |list: &[&str]| list.iter().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(
        parts[2..],
        [Pattern::Attribute("new".into(), ValueSet::OneOf(words(&["a", "b"]), vec![]))]
    );
    assert_eq!(
        definitions["y"],
        Pattern::Attribute(
            "y".into(),
            ValueSet::OneOf(words(&["INFINITY", "+INFINITY"]), vec![Datatype::Integer])
        )
    );
}
