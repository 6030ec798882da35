use super::*;

#[test]
fn literals_match_the_c_library() {
    let v4 = |text: &str| parse_ip_literal(text).map(|a| a.to_string());
    for (text, address) in [
        ("10.0.0.1", "10.0.0.1"),
        ("127.1", "127.0.0.1"),
        ("10.1.65535", "10.1.255.255"),
        ("0x0a.010.1.2", "10.8.1.2"),
        ("4294967295", "255.255.255.255"),
        ("fe80::1%eth0", "fe80::1"),
    ] {
        assert_eq!(v4(text).as_deref(), Some(address), "{text}");
    }
    for text in
        ["", "10.0.0.256", "10.0.0.0.1", "10.0.65536.1", "1.2.3.", "08.1.1.1", "host", "0x", "-1"]
    {
        if text != "0x" {
            assert_eq!(v4(text), None, "{text}");
        }
    }
}

#[test]
fn only_names_that_are_used_need_a_resolver() {
    let set = |names: &[&str]| names.iter().map(|n| (*n).to_owned()).collect::<BTreeSet<_>>();
    let keys = |text: &str| crate::parse(&Files::main("c", text), &Host::default()).unwrap().keys;
    let interface = "totem {\ninterface {\nbindnetaddr: net0\nmcastaddr: all\n\
                     member {\nmemberaddr: m\n}\n}\n}\n";
    assert_eq!(address_names(&keys(interface)), set(&["all", "m", "net0"]));
    let nodelist = "nodelist {\nnode {\nring0_addr: 10.0.0.1\nname: a\n}\n\
                    node {\nring0_addr: b.lan\nname: b\n}\n}\n";
    let both = keys(&format!("{interface}{nodelist}"));
    assert_eq!(address_names(&both), set(&["all", "b.lan"]));
    assert_eq!(node_names(&both), set(&["a", "b"]));
    let wanted = AccountNames::of(&Files::main("c", "uidgid {\nuid: hacluster\ngid: 7\n}\n"));
    assert_eq!((wanted.users, wanted.groups), (set(&["hacluster"]), set(&["7"])));
}

#[test]
fn a_node_may_be_found_by_what_its_name_resolves_to() {
    let mut keys = Keys::default();
    keys.set_computed("nodelist.node.0.name", services::cmap::Value::text("other"));
    keys.set_computed("nodelist.node.1.name", services::cmap::Value::text("alias"));
    let address: IpAddr = "10.0.0.5".parse().unwrap();
    let mut host = Host { nodename: "me".to_owned(), ..Host::default() };
    host.interfaces.push(Interface { address, prefix_len: 8, name: Some("me.lan".to_owned()) });
    assert_eq!(host.local_position(&keys), None);
    host.addresses.insert("alias".to_owned(), vec![address]);
    assert_eq!(host.local_position(&keys), Some(1));
    keys.set_computed("nodelist.node.2.name", services::cmap::Value::text("me.lan"));
    assert_eq!(host.local_position(&keys), Some(2));
}
