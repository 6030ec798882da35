//! A two-node file and its host, for unit tests.

use crate::{Config, ConfigError, Files, Host, Interface, check_startable, configure, parse};

pub(crate) const CONF: &str = "totem {\n version: 2\n cluster_name: shop\n transport: udpu\n}\n\
    nodelist {\n node {\n  name: alpha\n  nodeid: 1\n  ring0_addr: 192.0.2.1\n }\n \
    node {\n  name: beta\n  nodeid: 2\n  ring0_addr: 192.0.2.2\n }\n}\n\
    quorum {\n provider: corosync_votequorum\n}\n";

pub(crate) fn host() -> Host {
    let interface = Interface { address: [192, 0, 2, 1].into(), prefix_len: 24, name: None };
    Host { nodename: "alpha".to_owned(), interfaces: vec![interface], ..Host::default() }
}

/// Runs every check that the daemon runs at startup on a file named `c`.
pub(crate) fn load(text: impl Into<Vec<u8>>) -> Result<Config, ConfigError> {
    load_files(&Files::main("c", text))
}

pub(crate) fn load_files(files: &Files) -> Result<Config, ConfigError> {
    let config = configure(parse(files, &host())?, &host())?;
    check_startable(&config).map(|()| config)
}

/// [`CONF`] with more lines in its totem section, from line 5 on.
pub(crate) fn with_totem(lines: &str) -> String {
    CONF.replace(" transport: udpu\n", &format!(" transport: udpu\n {lines}\n"))
}
