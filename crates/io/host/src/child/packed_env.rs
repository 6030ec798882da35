//! A compact form of the environment of a child that waits to be started.
//!
//! A thousand children may wait at once. As pairs of strings, their environments would be tens of
//! thousands of small allocations, interleaved with long-lived ones. Little of that memory could be
//! returned to the kernel afterwards.

/// All names and values in one allocation.
#[derive(Debug)]
pub(crate) struct PackedEnv {
    text: Box<str>,
    /// The end offset in `text` of each name and each value.
    ends: Box<[usize]>,
}

impl PackedEnv {
    pub(crate) fn pack(pairs: &[(String, String)]) -> Self {
        let strings = || pairs.iter().flat_map(|(name, value)| [name, value]);
        let mut text = String::with_capacity(strings().map(String::len).sum());
        let mut ends = Vec::with_capacity(2 * pairs.len());
        for string in strings() {
            text.push_str(string);
            ends.push(text.len());
        }
        Self { text: text.into(), ends: ends.into() }
    }

    /// The names and values, in their original order.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut begin = 0;
        self.ends.as_chunks::<2>().0.iter().map(move |ends| {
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
        assert_eq!(PackedEnv::pack(&owned).pairs().collect::<Vec<_>>(), pairs);
        assert_eq!(PackedEnv::pack(&[]).pairs().count(), 0);
    }
}
