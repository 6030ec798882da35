//! Access control and file ownership, with servers and clients running as each kind of user.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;

use qb_ipc::{AccessRule, BlockingClient, Transport, TrustedServer, corosync_rule, pacemaker_rule};

use crate::support::{
    ECHO_ERROR, Forked, LONG, ROOT, Service, TRANSPORTS, UNKNOWN_USER, User, c_client, c_server,
    config, directories_of, haclient, hacluster, member, options, run_as, serve, unique,
};

/// The owner, group, mode and size of a connection's directory and files, by normalized name.
fn files_of(server: u32, service: &str) -> BTreeMap<String, (u32, u32, u32, u64)> {
    let [dir] = directories_of(server).try_into().unwrap();
    let mut files = BTreeMap::new();
    let facts =
        |m: &std::fs::Metadata| (m.uid(), m.gid(), m.mode(), if m.is_dir() { 0 } else { m.len() });
    files.insert("folder".to_string(), facts(&dir.metadata().unwrap()));
    for entry in std::fs::read_dir(&dir).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().to_string_lossy().replace(service, "SERVICE");
        files.insert(name, facts(&entry.metadata().unwrap()));
    }
    files
}

fn systole_server(
    user: User,
    name: &str,
    transport: Transport,
    rule: fn() -> AccessRule,
) -> Forked {
    let config = config(name, transport);
    let mut server = run_as(user, |out| {
        serve(config, rule(), || std::io::Write::write_all(out, b"ready").unwrap());
        String::new()
    });
    assert_eq!(server.read(5), "ready");
    server
}

fn pacemaker() -> AccessRule {
    pacemaker_rule(hacluster().uid, haclient())
}

fn corosync() -> AccessRule {
    let table = qb_ipc::UidGidTable::default();
    table.set_gid(haclient(), true);
    corosync_rule(table)
}

/// Calls `inspect` while a C client of `user` is connected.
fn with_client<T>(user: User, name: &str, inspect: impl FnOnce() -> T) -> T {
    let mut client = c_client(&["-u", &user.spec(), name, "20000", "hold"]);
    client.expect("connected 20000");
    let found = inspect();
    client.finish();
    found
}

#[test]
fn files_are_as_the_c_library_makes_them_for_pacemaker() {
    for (transport, kind) in TRANSPORTS {
        for server in [ROOT, hacluster()] {
            for client in [ROOT, hacluster(), member()] {
                // Upstream also opens the connections between its daemons to the group.
                let auth = match client.uid {
                    uid if uid == hacluster().uid => format!("{uid}:{}:600", haclient()),
                    _ => format!("-1:{}:660", haclient()),
                };
                let name = unique("files");
                let libqb = c_server(&["-u", &server.spec(), "-a", &auth, &name, kind]);
                let expected = with_client(client, &name, || files_of(libqb.pid(), &name));
                drop(libqb);
                let name = unique("files");
                let systole = systole_server(server, &name, transport, pacemaker);
                let found = with_client(client, &name, || files_of(systole.pid(), &name));
                assert_eq!(found, expected, "{transport:?}, server {server:?}, client {client:?}");
                assert_eq!(expected.len(), if transport == Transport::Shm { 7 } else { 2 });
            }
        }
    }
}

#[test]
fn files_are_as_the_c_library_makes_them_for_corosync() {
    for (transport, kind) in TRANSPORTS {
        for client in [ROOT, hacluster()] {
            let name = unique("files");
            let libqb = c_server(&[&name, kind]);
            let expected = with_client(client, &name, || files_of(libqb.pid(), &name));
            let name = unique("files");
            let systole = systole_server(ROOT, &name, transport, corosync);
            let found = with_client(client, &name, || files_of(systole.pid(), &name));
            assert_eq!(found, expected, "{transport:?}, client {client:?}");
            let (uid, gid, mode, _) = found["folder"];
            assert_eq!((uid, gid, mode & 0o7777), (client.uid, client.gid, 0o770));
        }
    }
}

#[test]
fn every_authorized_user_is_served_over_both_transports() {
    for (transport, _) in TRANSPORTS {
        for server in [ROOT, hacluster()] {
            let name = unique("serve");
            let _server = systole_server(server, &name, transport, pacemaker);
            for client in [ROOT, hacluster(), member()] {
                let args = ["-u", &client.spec(), &name, "20000", "echo", "100", "10", "5000"];
                let lines = c_client(&args).finish();
                assert_eq!(
                    lines,
                    ["connected 20000", "echoed 100", "done"],
                    "{server:?} {client:?}"
                );
            }
        }
    }
}

#[test]
fn unauthorized_users_are_refused_before_any_file_is_created() {
    for (transport, _) in TRANSPORTS {
        for (server, rule) in
            [(ROOT, pacemaker as fn() -> AccessRule), (hacluster(), pacemaker), (ROOT, corosync)]
        {
            let name = unique("stranger");
            let server = systole_server(server, &name, transport, rule);
            let lines =
                c_client(&["-u", &UNKNOWN_USER.spec(), &name, "20000", "echo", "1", "1"]).finish();
            assert_eq!(lines, ["connect failed 13"]);
            assert!(directories_of(server.pid()).is_empty());
        }
    }
}

#[test]
fn a_supplementary_group_counts_as_with_each_reference() {
    let name = unique("corosync");
    let _server = systole_server(ROOT, &name, Transport::Shm, corosync);
    let lines = c_client(&["-u", &member().spec(), &name, "20000", "connect"]).finish();
    assert_eq!(lines, ["connect failed 13"], "corosync looks at the primary group alone");
    let lines = c_client(&["-u", &hacluster().spec(), &name, "20000", "connect"]).finish();
    assert_eq!(lines, ["connected 20000", "done"]);
}

#[test]
fn the_descriptor_shows_the_server_as_pacemaker_asks_it() {
    for user in [ROOT, hacluster()] {
        let name = unique("cred");
        let server = systole_server(user, &name, Transport::Shm, pacemaker);
        let lines = c_client(&[&name, "20000", "peercred"]).finish();
        let ids = format!("{} {} {}", server.pid(), user.uid, user.gid);
        assert_eq!(lines[1..3], [format!("descriptor {ids}"), format!("auth {ids}")]);
        let name = unique("cred");
        let server = systole_server(user, &name, Transport::Socket, pacemaker);
        let lines = c_client(&[&name, "20000", "peercred"]).finish();
        // The event socket has no peer credentials, with libqb's server either.
        let ids = format!("{} {} {}", server.pid(), user.uid, user.gid);
        assert_eq!(lines[1..3], ["descriptor 0 -1 -1".to_string(), format!("auth {ids}")]);
    }
}

#[test]
fn the_access_rule_receives_the_clients_credentials() {
    let name = unique("who");
    let service = Service::start(config(&name, Transport::Shm), qb_ipc::allow_all());
    for user in [ROOT, hacluster(), member(), UNKNOWN_USER] {
        c_client(&["-u", &user.spec(), &name, "20000", "connect"]).finish();
        service.wait_for(|entry| matches!(entry, crate::support::Log::Accepted(_, uid, gid) if (*uid, *gid) == (user.uid, user.gid)));
    }
}

/// Connects Systole's blocking client as `user`, and returns the outcome as text.
fn systole_client(user: User, name: &str) -> String {
    let mut options = options(20_000);
    options.trusted_server = TrustedServer::RootOr { uid: hacluster().uid, gid: u32::MAX };
    let client = run_as(user, |_| match BlockingClient::connect_with(name, &options) {
        Err(e) => format!("errno {}", e.errno()),
        Ok(mut client) => {
            let answer = client.request(4, b"hello", LONG).unwrap();
            assert_eq!((answer.error, answer.body.as_slice()), (ECHO_ERROR, b"hello".as_slice()));
            "served".into()
        }
    });
    client.finish()
}

#[test]
fn our_client_is_served_as_each_authorized_user() {
    let auth = format!("-1:{}:660", haclient());
    for (transport, kind) in TRANSPORTS {
        for server in [ROOT, hacluster()] {
            let libqb_name = unique("client");
            let _libqb_server = c_server(&["-u", &server.spec(), "-a", &auth, &libqb_name, kind]);
            let systole_name = unique("client");
            let _systole_server = systole_server(server, &systole_name, transport, pacemaker);
            for name in [&libqb_name, &systole_name] {
                for user in [ROOT, hacluster(), member()] {
                    assert_eq!(systole_client(user, name), "served", "{name} {server:?} {user:?}");
                }
                assert_eq!(systole_client(UNKNOWN_USER, name), "errno 13", "{name} {server:?}");
            }
        }
    }
}
