//! Decodes a segment of a flight recording. No entry may follow an error.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Ok(entries) = recorder::format::Entries::of(bytes) else { return };
    let mut damaged = false;
    for entry in entries {
        assert!(!damaged, "damage is the last word");
        damaged = entry.is_err();
        let _ = entry.map(|entry| recorder::replay::describe(&entry));
    }
});
