//! The environment of a child that waits for its start.
//!
//! A thousand may wait at once. As pairs of texts their environments would be tens of
//! thousands of small pieces of memory, among which lies what the daemon keeps for
//! long: little of it could be given back afterwards.

/// Names and values in one piece.
#[derive(Debug)]
pub(crate) struct Variables {
    text: Box<str>,
    /// Where each name and each value ends.
    ends: Box<[usize]>,
}

impl Variables {
    pub(crate) fn pack(pairs: &[(String, String)]) -> Self {
        let words = || pairs.iter().flat_map(|(name, value)| [name, value]);
        let mut text = String::with_capacity(words().map(String::len).sum());
        let mut ends = Vec::with_capacity(2 * pairs.len());
        for word in words() {
            text.push_str(word);
            ends.push(text.len());
        }
        Self { text: text.into(), ends: ends.into() }
    }

    /// Name and value of each, in order.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut begin = 0;
        self.ends.chunks_exact(2).map(move |ends| {
            let (name, value) = (&self.text[begin..ends[0]], &self.text[ends[0]..ends[1]]);
            begin = ends[1];
            (name, value)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_packed_comes_out_as_it_was() {
        let pairs = [("PATH", "/bin"), ("", ""), ("a", ""), ("b", "ü=\0\n"), ("a", "again")];
        let owned = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(Variables::pack(&owned).pairs().collect::<Vec<_>>(), pairs);
        assert_eq!(Variables::pack(&[]).pairs().count(), 0);
    }
}
