//! A configuration as the driver has read it. The driver passes it to the core at startup and, in
//! encoded form, at each reload.

use std::collections::BTreeMap;
use std::net::IpAddr;

use corosync_conf::host::ServiceManager;
use corosync_conf::reload::keep_transport;
use corosync_conf::totem::Totem;
use corosync_conf::{Config, ConfigError, Files, Host, Interface};
use corosync_conf::{Document, SourceFile, check_startable, configure, parse};
use sansio::wire::{Malformed, Reader, Writer};

/// The files of a configuration, and everything that the driver has looked up for them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSource {
    pub files: Files,
    pub host: Host,
    /// Whether the crypto key that the files name differs from the one in use.
    pub keys_differ: bool,
    /// A short digest of that key, which the members compare at a reload. 0 without a key.
    pub key_fingerprint: u64,
}

/// The longest file or name that is decoded. A longer one means that the record is damaged.
const MAX_FIELD_LEN: usize = 4 << 20;
const FORMAT: u8 = 2;

impl ConfigSource {
    /// Parses and validates the files.
    ///
    /// # Errors
    /// The configuration is invalid, or the daemon cannot start with it.
    pub fn config(&self) -> Result<Config, ConfigError> {
        let document: Document = parse(&self.files, &self.host)?;
        self.validate(document)
    }

    /// Parses and validates the files for the transport that is running. Also returns a log line if
    /// they name another one.
    ///
    /// # Errors
    /// As for [`ConfigSource::config`].
    pub fn config_for_reload(
        &self,
        running: &Totem,
    ) -> Result<(Config, Option<String>), ConfigError> {
        let mut document: Document = parse(&self.files, &self.host)?;
        let notice = keep_transport(running, &mut document);
        Ok((self.validate(document)?, notice))
    }

    fn validate(&self, document: Document) -> Result<Config, ConfigError> {
        let config = configure(document, &self.host)?;
        check_startable(&config)?;
        Ok(config)
    }

    /// A copy in which the value of `totem.key` is replaced by a dummy, so that a recording
    /// contains no secret.
    pub(crate) fn without_key(&self) -> Self {
        let mut this = self.clone();
        let bytes = &mut this.files.main.bytes;
        *bytes = corosync_conf::decode(bytes).into_owned();
        for line in bytes.split_mut(|byte| *byte == b'\n') {
            let Some(colon) = line.iter().position(|byte| *byte == b':') else { continue };
            let (name, value) = line.split_at_mut(colon + 1);
            // The parser ignores invisible characters around a name.
            if name[..colon].iter().filter(|byte| byte.is_ascii_graphic()).eq(b"key") {
                let visible = value.iter_mut().filter(|byte| !byte.is_ascii_whitespace());
                visible.enumerate().for_each(|(at, byte)| *byte = b"0123456789"[at % 10]);
            }
        }
        this
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.u8(FORMAT).u8(self.keys_differ.into());
        put_file(&mut w, &self.files.main);
        for files in [&self.files.uidgid, &self.files.service] {
            put_len(&mut w, files.len());
            files.iter().for_each(|file| put_file(&mut w, file));
        }
        put_host(&mut w, &self.host);
        if self.key_fingerprint != 0 {
            w.u64(self.key_fingerprint);
        }
        w.finish()
    }

    /// # Errors
    /// The bytes were not written by [`ConfigSource::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        if r.u8("a format")? != FORMAT {
            return Err(r.refuse("a supported configuration format"));
        }
        let keys_differ = r.u8("a flag")? != 0;
        let main = file(&mut r)?;
        let uidgid = list(&mut r, file)?;
        let service = list(&mut r, file)?;
        let host = host(&mut r)?;
        let key_fingerprint = if r.remaining() > 0 { r.u64("a fingerprint")? } else { 0 };
        r.end()?;
        Ok(Self { files: Files { main, uidgid, service }, host, keys_differ, key_fingerprint })
    }
}

fn put_len(w: &mut Writer, len: usize) {
    w.u32(u32::try_from(len).unwrap_or(u32::MAX));
}

fn put_file(w: &mut Writer, file: &SourceFile) {
    w.text(&file.name).blob(&file.bytes);
}

fn put_host(w: &mut Writer, host: &Host) {
    w.text(&host.nodename);
    put_len(w, host.interfaces.len());
    for interface in &host.interfaces {
        w.text(&interface.address.to_string()).u8(interface.prefix_len);
        w.u8(interface.name.is_some().into()).text(interface.name.as_deref().unwrap_or_default());
    }
    put_len(w, host.addresses.len());
    for (name, addresses) in &host.addresses {
        w.text(name);
        put_len(w, addresses.len());
        for address in addresses {
            w.text(&address.to_string());
        }
    }
    let manager = host.service_manager.as_ref().map(|manager| manager.program.as_str());
    w.u8(manager.is_some().into()).text(manager.unwrap_or_default());
    for numbers in [&host.users, &host.groups] {
        put_len(w, numbers.len());
        for (name, number) in numbers {
            w.text(name).u32(*number);
        }
    }
}

fn list<T>(
    r: &mut Reader<'_>,
    mut item: impl FnMut(&mut Reader<'_>) -> Result<T, Malformed>,
) -> Result<Vec<T>, Malformed> {
    let count = r.u32("a count")?;
    (0..count).map(|_| item(r)).collect()
}

fn name(r: &mut Reader<'_>) -> Result<String, Malformed> {
    Ok(r.text(MAX_FIELD_LEN, "a name")?.to_owned())
}

fn file(r: &mut Reader<'_>) -> Result<SourceFile, Malformed> {
    Ok(SourceFile { name: name(r)?, bytes: r.blob(MAX_FIELD_LEN, "a text")?.to_vec() })
}

fn address(r: &mut Reader<'_>) -> Result<IpAddr, Malformed> {
    let text = name(r)?;
    text.parse().map_err(|_| r.refuse("an address"))
}

fn host(r: &mut Reader<'_>) -> Result<Host, Malformed> {
    let nodename = name(r)?;
    let interfaces = list(r, |r| {
        let (address, prefix_len) = (address(r)?, r.u8("a prefix")?);
        let is_named = r.u8("a flag")? != 0;
        let name = is_named.then_some(name(r)?);
        Ok(Interface { address, prefix_len, name })
    })?;
    let addresses = list(r, |r| Ok((name(r)?, list(r, address)?)))?;
    let numbers = |r: &mut Reader<'_>| -> Result<BTreeMap<String, u32>, Malformed> {
        Ok(list(r, |r| Ok((name(r)?, r.u32("a number")?)))?.into_iter().collect())
    };
    let has_manager = r.u8("a flag")? != 0;
    let program = name(r)?;
    let (users, groups) = (numbers(r)?, numbers(r)?);
    Ok(Host {
        nodename,
        interfaces,
        addresses: addresses.into_iter().collect(),
        users,
        groups,
        service_manager: has_manager.then_some(ServiceManager { program }),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample() -> ConfigSource {
        let interface = |name: Option<&str>| Interface {
            address: "10.0.0.1".parse().unwrap(),
            prefix_len: 24,
            name: name.map(str::to_owned),
        };
        let text = |name: &str| SourceFile { name: name.into(), bytes: b"uidgid {\n}\n".to_vec() };
        let mut files = Files::main("corosync.conf", "totem {\n}\n");
        files.uidgid = vec![text("a"), text("b")];
        files.service = vec![text("c")];
        let host = Host {
            nodename: "alpha".into(),
            interfaces: vec![interface(Some("alpha.example")), interface(None)],
            addresses: [("beta".into(), vec!["::1".parse().unwrap()])].into(),
            users: [("hacluster".into(), 189)].into(),
            groups: [("haclient".into(), 189)].into(),
            service_manager: Some(ServiceManager { program: "/usr/sbin/service".into() }),
        };
        ConfigSource { files, host, keys_differ: true, key_fingerprint: 0 }
    }

    #[test]
    fn a_source_survives_encoding_and_decoding() {
        assert_eq!(ConfigSource::decode(&sample().encode()), Ok(sample()));
    }

    #[test]
    fn a_key_in_the_file_is_replaced_and_the_rest_stays() {
        let mut source = sample();
        let text =
            |key: &str| format!("totem {{\n  keyfile: /k\n\tkey : {key}\r\n  version: 2\n}}\n");
        source.files.main.bytes = text("s3cret of mine").into_bytes();
        let visible = String::from_utf8(source.without_key().files.main.bytes).unwrap();
        assert_eq!(visible, text("012345 67 8901"));
    }

    #[test]
    fn damage_is_refused_without_panic() {
        let bytes = sample().encode();
        for cut in 0..bytes.len() {
            assert!(ConfigSource::decode(&bytes[..cut]).is_err());
        }
        let mut longer = bytes;
        longer.push(0);
        assert!(ConfigSource::decode(&longer).is_err());
    }
}
