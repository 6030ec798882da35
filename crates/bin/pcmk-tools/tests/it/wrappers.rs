//! Compares `crm_failcount`, `crm_master` and `crm_standby` with Debian's scripts.

use crate::beside::{SandboxPair, words};
use crate::crm_attribute::CIB;

const LINES: &[&str] = &[
    "crm_master -r db -N n1",
    "crm_master -r db -N n1 -G -q -l reboot",
    "crm_master -r db -N n1 -v 5",
    "crm_master -r db -N n1 -v 5 -l reboot",
    "crm_master -r db -N n1 -D -l reboot",
    "crm_master -r db -N nobody -v 5",
    "crm_master",
    "crm_master -x",
    "crm_standby -N n1",
    "crm_standby -N n1 -G -q",
    "crm_standby -N n1 -v on",
    "crm_standby -N n1 -v on -l reboot",
    "crm_standby -U n1 --attr-value true",
    "crm_standby -N n1 -D",
    "crm_standby -N n1 --delete-attr -l forever",
    "crm_standby -N nobody",
    "crm_standby -N nobody -v on",
    "crm_standby -N",
    "crm_failcount -G -r a -N n1",
    "crm_failcount -G -r a -N n1 -q",
    "crm_failcount -G -r b -N n1",
    "crm_failcount -G -r a -N n1 -n monitor -I 10s",
    "crm_failcount -G -r a -N n1 -n monitor -I 10000ms -Q",
    "crm_failcount -G -r a -N n1 -n monitor -I PT10S",
    "crm_failcount -G -r a -N n1 -n monitor",
    "crm_failcount -G -r b -N n1 -n start",
    "crm_failcount -G -r nothing -N n1",
    "crm_failcount -G -r a -N N2",
    "crm_failcount -G -r a -N nobody",
    "crm_failcount --query --resource-id=a --uname=n1",
    "crm_failcount -r a -N n1",
    "crm_failcount -G -N n1",
    "crm_failcount",
    "crm_failcount --nonsense",
    "crm_failcount -G -r a -N n1 -v 3",
    "crm_failcount -G -r a -N n1 --attr-id x -l reboot",
];

/// Systole's usage text is different, so it is not compared.
fn without_usage(text: &str) -> String {
    text.split("\nUsage: ").next().unwrap_or_default().to_owned()
}

#[test]
fn lines_of_the_scripts() {
    let mut both = SandboxPair::new();
    both.set("CIB_file", "cib.xml");
    let mut different = String::new();
    for line in LINES {
        let mut line = words(line);
        let tool = line.remove(0);
        both.put("cib.xml", CIB);
        different.extend(both.differ_filtered(&tool, &line, without_usage));
    }
    assert!(different.is_empty(), "{different}");
}

/// Debian's script exits with 0 here.
#[test]
fn a_failed_standby_deletion_is_an_error() {
    let mut both = SandboxPair::new();
    both.set("CIB_file", "cib.xml");
    both.put("cib.xml", CIB);
    let did = both.0[0].run("crm_standby", &words("-N nobody -D"), "");
    assert_eq!(did.code, Some(105), "{did:?}");
}
