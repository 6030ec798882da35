//! Masks secrets in text, and remembers them so that it also finds them without their names.

use std::collections::BTreeSet;
use std::ops::Range;

use super::markup::{Tag, tags};
use super::{
    CIB_SECRET, MASK, credential_ranges, is_certainly_secret_name, is_secret, is_secret_name,
    span_while,
};

/// Shorter values, such as the 1 of `use_key=1`, would match all over the text.
const MIN_SECRET_LEN: usize = 4;
/// Limits the time that a search takes. Further secrets are masked only next to their names.
const MAX_SECRETS: usize = 4096;
const ENTITIES: [(&str, &str); 5] =
    [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&apos;", "'"), ("&amp;", "&")];

/// Finds and masks secrets in a sequence of texts.
///
/// A value that was once seen with a secret's name is also masked in later texts, such as an
/// agent's error message. `P` returns whether an agent marks a parameter as private.
#[derive(Clone)]
pub struct Masker<P> {
    is_private: P,
    values: BTreeSet<Vec<u8>>,
    /// The parameter names seen in `op-secure-params` of history entries.
    private_names: BTreeSet<String>,
}

impl<P: Fn(&str) -> bool> Masker<P> {
    pub fn new(is_private: P) -> Self {
        Self { is_private, values: BTreeSet::new(), private_names: BTreeSet::new() }
    }

    pub fn has_secrets(&self) -> bool {
        !self.values.is_empty()
    }

    /// Remembers a value that is secret whatever its name.
    pub fn add_value(&mut self, value: &[u8]) {
        if value.len() >= MIN_SECRET_LEN
            && self.values.len() < MAX_SECRETS
            && !is_placeholder(value)
        {
            let text = String::from_utf8_lossy(value).into_owned();
            let unescaped =
                ENTITIES.iter().fold(text, |text, (entity, it)| text.replace(entity, it));
            self.values.extend([value.to_vec(), unescaped.into_bytes()]);
        }
    }

    /// Remembers a parameter's value, or the credentials in it. Returns whether it is secret.
    pub fn add_parameter(&mut self, name: &str, value: &[u8]) -> bool {
        let has_secret_name = is_secret_name(name) || self.is_marked_private(name);
        let embedded = credential_ranges(value, is_secret_name);
        embedded.iter().for_each(|range| self.add_value(&value[range.clone()]));
        let is_wholly_secret = has_secret_name
            || embedded.is_empty() && is_secret(None, &String::from_utf8_lossy(value));
        if is_wholly_secret {
            self.add_value(value);
        }
        (is_wholly_secret || !embedded.is_empty()) && !is_placeholder(value)
    }

    /// Remembers the values of lines such as `key: x` and `PASSWORD=x` in a configuration file.
    pub fn learn_settings(&mut self, text: &[u8]) {
        for line in String::from_utf8_lossy(text).lines() {
            let Some((name, value)) = line.split_once([':', '=']) else { continue };
            let name = name.trim().trim_start_matches("export ");
            if name == "key" || is_certainly_secret_name(name) || self.is_marked_private(name) {
                self.add_value(value.trim().trim_matches(['"', '\'']).as_bytes());
            }
        }
    }

    /// Remembers the secrets in XML, and returns their byte ranges.
    pub fn learn(&mut self, text: &[u8]) -> Vec<Range<usize>> {
        let tags = tags(text);
        for list in tags.iter().filter_map(|tag| tag.value(&["op-secure-params"])) {
            let list = String::from_utf8_lossy(&text[list]);
            // Pacemaker lists `user` by default for an agent that marks no parameter as private, so
            // that name does not indicate a secret.
            let names = list.split_whitespace().filter(|name| *name != "user");
            let room = MAX_SECRETS.saturating_sub(self.private_names.len());
            self.private_names.extend(names.take(room).map(str::to_owned));
        }
        tags.iter().flat_map(|tag| self.learn_tag(text, tag)).collect()
    }

    /// Replaces each secret with [`MASK`].
    pub fn mask(&mut self, text: &[u8]) -> Vec<u8> {
        let ranges = self.find(text);
        replace(text, ranges)
    }

    /// Replaces only the remembered values.
    pub fn mask_known(&self, text: &[u8]) -> Vec<u8> {
        replace(text, self.known_value_ranges(text))
    }

    /// Overwrites each secret without changing any length. Returns whether there was one.
    pub fn overwrite(&mut self, text: &mut [u8]) -> bool {
        let ranges = self.find(text);
        ranges.iter().for_each(|range| text[range.clone()].fill(b'*'));
        !ranges.is_empty()
    }

    fn find(&mut self, text: &[u8]) -> Vec<Range<usize>> {
        let mut ranges = self.learn(text);
        ranges.extend(credential_ranges(text, is_certainly_secret_name));
        ranges.extend(self.logged_changes(text));
        ranges.extend(self.known_value_ranges(text));
        ranges.retain(|range| !range.is_empty() && !is_placeholder(&text[range.clone()]));
        ranges
    }

    /// Whether an agent's metadata or a history entry marks the parameter as private.
    fn is_marked_private(&self, name: &str) -> bool {
        self.private_names.contains(name) || (self.is_private)(name)
    }

    fn learn_tag(&mut self, text: &[u8], tag: &Tag<'_>) -> Vec<Range<usize>> {
        // A datagram may begin in the middle of a tag.
        let is_partial_tag = tag.name.is_none() && self.has_secrets();
        let mut ranges = Vec::new();
        for (attribute, range) in &tag.attributes {
            let value = &text[range.clone()];
            let must_mask = match (*attribute, tag.value(&["name", "attr_name"])) {
                // The `name` of a `change-attr` is an XML attribute, such as `transition-key`, and
                // not a parameter. The patch also contains the changed element, which is checked
                // instead.
                _ if tag.is("change-attr") => false,
                ("value" | "attr_value", Some(name)) => {
                    self.add_parameter(&String::from_utf8_lossy(&text[name]), value)
                }
                ("value", None) if tag.is("recipient") => self.add_parameter("", value),
                // The command line of a bundle's container.
                ("options" | "run-command", _) => self.add_parameter("", value),
                // A request can change a value by its ID alone.
                ("value", None) => tag.is("nvpair") || is_partial_tag,
                (name, _) if tag.is("attributes") && !name.starts_with("CRM_meta_") => {
                    self.add_parameter(name, value)
                }
                (name, _) => {
                    is_partial_tag
                        && (is_secret(Some(name), "")
                            || name.is_empty()
                            || self.is_marked_private(name))
                }
            };
            ranges.extend(must_mask.then(|| range.clone()));
        }
        ranges
    }

    /// Finds secret values in upstream's log of CIB changes: `nvpair[@id='db-passwd']:  @value=x`.
    fn logged_changes(&self, text: &[u8]) -> Vec<Range<usize>> {
        const START: &[u8] = b"nvpair[@id='";
        let change = |at: usize| {
            let id = span_while(text, at + START.len(), |byte| byte != b'\'' && byte >= b' ');
            let line = span_while(text, id.end, |byte| byte >= b' ');
            let id = String::from_utf8_lossy(&text[id]);
            let value = match_offsets(&text[line.clone()], b"@value=").next()?;
            let has_secret_name =
                is_secret_name(&id) || id.rsplit('-').take(1).any(|it| self.is_marked_private(it));
            has_secret_name.then_some(line.start + value + b"@value=".len()..line.end)
        };
        match_offsets(text, START).filter_map(change).collect()
    }

    fn known_value_ranges(&self, text: &[u8]) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        for value in &self.values {
            // A password such as "cluster" must not match within other words.
            let needs_word_boundary = value.len() < 8 || value.iter().all(u8::is_ascii_lowercase);
            let is_inside_word = |at: usize| {
                let neighbours = [at.checked_sub(1), Some(at + value.len())].into_iter().flatten();
                neighbours.filter_map(|at| text.get(at)).any(|it| super::is_name_byte(*it))
            };
            let found = match_offsets(text, value)
                .filter(|at| !(needs_word_boundary && is_inside_word(*at)));
            ranges.extend(found.map(|at| at..at + value.len()));
        }
        ranges
    }
}

fn match_offsets<'a>(text: &'a [u8], part: &'a [u8]) -> impl Iterator<Item = usize> + 'a {
    let is_part = move |window: &[u8]| window[0] == part[0] && window == part;
    text.windows(part.len()).enumerate().filter(move |(_, it)| is_part(it)).map(|(at, _)| at)
}

/// Whether a value only represents a secret: a mask, the marker of `cibsecret`, or a numbered
/// placeholder in the fencer's recording.
fn is_placeholder(value: &[u8]) -> bool {
    let number = value.strip_prefix(b"secret-").filter(|it| (1..6).contains(&it.len()));
    value == CIB_SECRET.as_bytes()
        || value.iter().all(|byte| *byte == b'*')
        || number.is_some_and(|it| it.iter().all(u8::is_ascii_digit))
}

/// Replaces the ranges with [`MASK`]. Ranges that overlap or touch share one mask.
fn replace(text: &[u8], mut ranges: Vec<Range<usize>>) -> Vec<u8> {
    ranges.sort_by_key(|range| range.start);
    let (mut masked, mut end) = (Vec::with_capacity(text.len()), None);
    for range in ranges {
        if end.is_none_or(|end| range.start > end) {
            masked.extend_from_slice(&text[end.unwrap_or(0)..range.start]);
            masked.extend_from_slice(MASK.as_bytes());
        }
        end = end.max(Some(range.end));
    }
    masked.extend_from_slice(&text[end.unwrap_or(0)..]);
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(texts: &[&str]) -> String {
        let mut masker = Masker::new(|name: &str| name == "pin");
        let mut last = Vec::new();
        texts.iter().for_each(|text| last = masker.mask(text.as_bytes()));
        String::from_utf8(last).expect("UTF-8")
    }

    #[test]
    fn a_secret_is_masked_beside_its_name() {
        for text in [
            "<nvpair id='a' name='monitor_password' value='@'/>",
            "<nvpair value=\"@\" name=\"pin\"/>",
            "<nvpair id='a' value='@'/>",
            "<attributes CRM_meta_notify_key_type='pre' ip='10.0.0.1' api_key=\"@\"/>",
            "<op attr_name='db_token' attr_value='@'/>",
            "<a op-secure-params=' user code '/><nvpair name='code' value='@'/>",
            "mount -o user=a,password=@,ro; db --password @ ftp://a:@/",
            "+  /cib/nvpair[@id='db-pin']:  @value=@",
        ] {
            let fill = |with: &str| {
                let text = text.replace("[@id", "[#id").replace(" @value", " #value");
                text.replace('@', with)
                    .replace('#', "@")
                    .replace(&format!("a:{with}/"), &format!("a:{with}@host/"))
            };
            assert_eq!(masked(&[&fill("x1")]), fill(MASK));
        }
    }

    #[test]
    fn a_value_with_credentials_in_another_form_is_masked_as_a_whole() {
        let pair = |value: &str| format!("<nvpair name='a' value='{value}'/>");
        for value in [
            "{&quot;password&quot;: &quot;x1&quot;}",
            "host=a password = x1",
            "Authorization: Bearer x1",
            "postgres://u:a/x1@db",
            "ro,username=a%x1",
        ] {
            assert_eq!(masked(&[&pair(value)]), pair(MASK));
        }
        for value in ["http://host:80/a", "username=a,size=5%", "fe80::1", "host:/export"] {
            assert_eq!(masked(&[&pair(value)]), pair(value));
        }
        assert!(!masked(&["<podman options='-e API_TOKEN=x1'/>"]).contains("x1"));
    }

    #[test]
    fn a_patch_keeps_its_keys_and_loses_its_secrets() {
        let patch = |value: &str| {
            format!(
                "<change-attr name='transition-key' value='1:2:0:abc'/><change-attr name='value' \
                 value='{value}'/><nvpair name='passwd' value='{value}'/>"
            )
        };
        assert_eq!(masked(&[&patch("x1y2")]), patch(MASK));
    }

    #[test]
    fn a_secret_is_recognized_later_without_its_name() {
        let cib = "<nvpair name='passwd' value='a&amp;b-123'/><nvpair name='pin' value='cluster'/>\
                   <nvpair name='options' value='ro,pass=Tr0ub4dor'/>";
        let output = "a&b-123 failed: -pTr0ub4dor, cluster, clusters";
        assert_eq!(masked(&[cib, output]), "***** failed: -p*****, *****, clusters");
        assert_eq!(masked(&[cib, "wd\" value=\"new\"/>"]), "wd\" value=\"*****\"/>");
    }

    #[test]
    fn values_that_are_not_secret_are_unchanged() {
        let text = "<lrm_rsc_op transition-key='1:2:0' operation_key='a_start_0'/> key=a_start_0 \
                    <nvpair name='passwd' value='lrm://'/><nvpair name='user' value='alice'/>\n\
                    token: 3000 https://host:80/a@b";
        assert_eq!(masked(&[text]), text);
    }

    #[test]
    fn no_part_of_a_text_causes_a_panic() {
        let text = b"<a password='x\" value=\"\xff ://:@ --passwd nvpair[@id='pw'] @value=<=\"";
        let mut masker = Masker::new(|_: &str| false);
        for (start, end) in (0..text.len()).flat_map(|a| (a..=text.len()).map(move |b| (a, b))) {
            let mut part = text[start..end].to_vec();
            let is_changed = masker.mask(&part) != part;
            assert_eq!(masker.overwrite(&mut part), is_changed);
        }
    }
}
