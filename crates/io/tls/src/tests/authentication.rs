//! Certificates made by GnuTLS's `certtool`, and the keys of the CIB port.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use super::*;

/// A certificate and its private key.
struct Identity {
    certificate: KeyFile,
    key: KeyFile,
}

fn certtool(arguments: &[&str], files: &[(&str, &KeyFile)], template: &str) -> KeyFile {
    let template = KeyFile::new(template.as_bytes());
    let mut command = Command::new("certtool");
    command.args(arguments).arg("--template").arg(&template.path);
    for (option, file) in files {
        command.arg(option).arg(&file.path);
    }
    let output = command.output().expect("certtool is needed: apt install gnutls-bin");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    KeyFile::new(&output.stdout)
}

fn private_key() -> KeyFile {
    certtool(&["--generate-privkey", "--key-type=ecdsa"], &[], "")
}

impl Identity {
    fn authority() -> Self {
        let (key, template) = (private_key(), "cn=CA\nca\ncert_signing_key\ncrl_signing_key\n");
        let certificate =
            certtool(&["--generate-self-signed"], &[("--load-privkey", &key)], template);
        Self { certificate, key }
    }

    fn run(&self, action: &str, file: (&str, &KeyFile), template: &str) -> KeyFile {
        let own = [("--load-ca-certificate", &self.certificate), ("--load-ca-privkey", &self.key)];
        certtool(&[action], &[own[0], own[1], file], template)
    }

    fn issue(&self, validity: &str) -> Self {
        let (key, template) = (private_key(), format!("cn=node\nsigning_key\n{validity}\n"));
        let certificate = self.run("--generate-certificate", ("--load-privkey", &key), &template);
        Self { certificate, key }
    }

    fn trusting(&self, authority: &Self) -> Settings {
        let certificates = Certificates {
            authority: authority.certificate.path.clone(),
            certificate: self.certificate.path.clone(),
            key: self.key.path.clone(),
            revoked: None,
        };
        Settings { certificates: Some(certificates), key_files: vec![], ..Settings::default() }
    }
}

const YEAR: &str = "expiration_days=365";

fn failure(end: Result<Connection, Error>) -> String {
    end.err().expect("the handshake must fail").to_string()
}

#[test]
fn certificates_replace_the_key_and_anonymous_tls() {
    let authority = Identity::authority();
    let (one, other) = (authority.issue(YEAR), authority.issue("expiration_days=5"));
    for security in [Security::Psk, Security::Anonymous] {
        for priorities in ["NORMAL", TLS_1_2] {
            let client = Settings { priorities: priorities.into(), ..one.trusting(&authority) };
            let ends = join(security, &client, &other.trusting(&authority));
            let [mut client, mut server] = ends.map(Result::unwrap);
            assert_carries(&mut client, &mut server, 200);
            assert_carries(&mut server, &mut client, 100_000);
            assert!(client.warnings().is_empty());
            assert!(server.warnings()[0].contains("expires in less than"));
        }
    }
}

#[test]
fn each_end_refuses_a_foreign_expired_or_revoked_certificate() {
    let authority = Identity::authority();
    let past = "activation_date=\"2001-01-01 00:00:00\"\nexpiration_date=\"2002-01-01 00:00:00\"";
    let (own, revoked) = (authority.issue(YEAR), authority.issue(YEAR));
    let entry = ("--load-certificate", &revoked.certificate);
    let list = authority.run("--generate-crl", entry, "crl_next_update=30\ncrl_number=1\n");
    let mut strict = own.trusting(&authority);
    strict.certificates.as_mut().unwrap().revoked = Some(list.path.clone());
    let (foreign, expired) = (Identity::authority().issue(YEAR), authority.issue(past));
    for (peer, reason) in [(&foreign, "NOT trusted"), (&expired, "expired"), (&revoked, "revoked")]
    {
        let peer = peer.trusting(&authority);
        let [client, _] = join(Security::Psk, &strict, &peer);
        let [_, server] = join(Security::Psk, &peer, &strict);
        for message in [client, server].map(failure) {
            let (cause, _advice) = message.split_once("; check").unwrap();
            assert!(cause.contains(reason), "{message}");
        }
    }
}

#[test]
fn a_server_with_certificates_refuses_a_client_without() {
    let (authority, key) = (Identity::authority(), KeyFile::new(&[7; 64]));
    let own = authority.issue(YEAR);
    let server = Settings { key_files: vec![key.path.clone()], ..own.trusting(&authority) };
    for security in [Security::Psk, Security::Anonymous] {
        let [_, server] = join(security, &key.settings("NORMAL:+ANON-ECDH"), &server);
        assert!(failure(server).contains("both ends use certificates"));
    }
}

#[test]
fn an_unusable_certificate_file_is_named() {
    let authority = Identity::authority();
    let (own, text) = (authority.issue(YEAR), KeyFile::new(b"text"));
    let files = own.trusting(&authority).certificates.unwrap();
    let absent = text.path.with_extension("absent");
    for (files, named) in [
        (Certificates { authority: text.path.clone(), ..files.clone() }, &text.path),
        (Certificates { revoked: Some(absent.clone()), ..files.clone() }, &absent),
        (Certificates { key: authority.key.path.clone(), ..files }, &authority.key.path),
    ] {
        let settings = Settings { certificates: Some(files), ..Settings::default() };
        let message = failure(Connection::new(Role::Server, Security::Psk, &settings));
        assert!(message.contains(named.to_str().unwrap()), "{message}");
    }
}

fn private(text: &str) -> KeyFile {
    let file = KeyFile::new(text.as_bytes());
    fs::set_permissions(&file.path, fs::Permissions::from_mode(0o600)).unwrap();
    file
}

#[test]
fn the_cib_port_accepts_only_a_users_own_key() {
    let (list, key) = (private("ann:00ff10\nbob:0123abcd\n"), private("0123ABCD\n"));
    let server = Settings { user_keys_file: list.path.clone(), ..Settings::default() };
    let client = |user| {
        let variable =
            |name: &str| (name == "CIB_key_file").then(|| key.path.display().to_string());
        Settings::for_cib_client(user, variable)
    };
    let [mut bob, mut served] =
        join(Security::Anonymous, &client("bob"), &server).map(Result::unwrap);
    assert_carries(&mut bob, &mut served, 200);
    let anonymous = Settings { priorities: "NORMAL:+ANON-ECDH".into(), ..Settings::default() };
    for client in [client("ann"), client("eve"), anonymous] {
        let [_, server] = join(Security::Anonymous, &client, &server);
        assert!(failure(server).contains("CIB_key_file"));
    }
}

#[test]
fn a_readable_or_malformed_key_list_closes_the_cib_port() {
    let readable = private("bob:01\n");
    fs::set_permissions(&readable.path, fs::Permissions::from_mode(0o640)).unwrap();
    for (list, reason) in [(readable, "mode 0600"), (private("bob:01\nann:xyz\n"), "line 2")] {
        let settings = Settings { user_keys_file: list.path.clone(), ..Settings::default() };
        let message = failure(Connection::new(Role::Server, Security::Anonymous, &settings));
        assert!(message.contains(reason), "{message}");
    }
}
