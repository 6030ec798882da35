//! Hidden directories, in real namespaces. These tests need root.

use testkit::{checkout, hide, isolated};

#[test]
fn the_checkout_stays_visible_below_a_hidden_directory() {
    isolated(|| {
        let parent = checkout().parent().unwrap();
        // The root directory cannot be hidden, so a checkout directly below it hides itself.
        let hidden = if parent.parent().is_some() { parent } else { checkout() };
        hide(&[hidden.to_str().unwrap(), "/dev/shm"]);
        assert!(checkout().join("Cargo.toml").is_file());
        assert!(std::env::current_exe().unwrap().is_file());
        assert_eq!(std::fs::read_dir("/dev/shm").unwrap().count(), 0);
    });
}
