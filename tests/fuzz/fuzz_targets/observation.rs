//! Parses an observation. It must survive a round trip through its text form.
#![no_main]

libfuzzer_sys::fuzz_target!(|line: &str| {
    let Ok(seen) = line.parse::<sansio::observe::Observation>() else { return };
    assert_eq!(seen.to_string().parse(), Ok(seen));
});
