//! Measures in how many ways a pattern can advance without reading a character.
//!
//! The C library's compiler may follow each of these ways, so its time can double with every *fork*:
//! an anchor, a repetition of something that may be empty, or a second alternative that may be empty.
//! Its time also grows with the cube of a way's *steps*: the groups and the optional items.

/// A part of a pattern.
#[derive(Clone, Copy)]
struct Part {
    may_be_empty: bool,
    /// The largest number of forks on one way through the part.
    forks: usize,
    /// The same for steps.
    steps: usize,
}

impl Part {
    const EMPTY: Self = Self { may_be_empty: true, forks: 0, steps: 0 };

    fn then(self, next: Self) -> Self {
        Self {
            may_be_empty: self.may_be_empty && next.may_be_empty,
            forks: self.forks.saturating_add(next.forks),
            steps: self.steps.saturating_add(next.steps),
        }
    }

    fn or(self, other: Self) -> Self {
        let is_fork = self.may_be_empty && other.may_be_empty;
        Self {
            may_be_empty: self.may_be_empty || other.may_be_empty,
            forks: self.forks.max(other.forks).saturating_add(usize::from(is_fork)),
            steps: self.steps.max(other.steps),
        }
    }
}

/// What has been read of one group, or of the whole pattern.
#[derive(Clone, Copy)]
struct Group {
    alternatives: Option<Part>,
    /// The current alternative without its last operand.
    sequence: Part,
    operand: Part,
}

impl Group {
    fn whole(self) -> Part {
        let last = self.sequence.then(self.operand);
        self.alternatives.map_or(last, |earlier| earlier.or(last))
    }
}

impl Default for Group {
    fn default() -> Self {
        Self { alternatives: None, sequence: Part::EMPTY, operand: Part::EMPTY }
    }
}

/// Counts the forks and steps of a pattern. The caller passes the pattern's items from left to right.
#[derive(Default)]
pub(super) struct EmptyPathCounter {
    current: Group,
    outer: Vec<Group>,
}

impl EmptyPathCounter {
    pub(super) fn character(&mut self) {
        self.push(Part { may_be_empty: false, ..Part::EMPTY });
    }

    pub(super) fn anchor(&mut self) {
        self.push(Part { forks: 1, ..Part::EMPTY });
    }

    /// Repeats the last operand, for which the compiler makes `copies` copies.
    pub(super) fn repeat(&mut self, copies: usize, is_optional: bool) {
        let Part { may_be_empty, forks, steps } = self.current.operand;
        self.current.operand = Part {
            may_be_empty: may_be_empty || is_optional,
            forks: forks.saturating_add(usize::from(may_be_empty)).saturating_mul(copies.max(1)),
            // The copies of what cannot be empty are not on one way.
            steps: steps.saturating_add(usize::from(is_optional)).saturating_mul(if may_be_empty {
                copies.max(1)
            } else {
                1
            }),
        };
    }

    pub(super) fn alternative(&mut self) {
        self.current = Group { alternatives: Some(self.current.whole()), ..Group::default() };
    }

    pub(super) fn open(&mut self) {
        self.outer.push(std::mem::take(&mut self.current));
    }

    /// An unmatched `)` is an ordinary character.
    pub(super) fn close(&mut self) {
        let Some(outer) = self.outer.pop() else { return self.character() };
        let group = std::mem::replace(&mut self.current, outer).whole();
        self.push(Part { steps: group.steps.saturating_add(1), ..group });
    }

    /// The forks of the pattern. An unclosed group is a syntax error, and does not matter here.
    pub(super) fn forks(&self) -> usize {
        self.current.whole().forks
    }

    pub(super) fn steps(&self) -> usize {
        self.current.whole().steps
    }

    fn push(&mut self, operand: Part) {
        self.current.sequence = self.current.sequence.then(self.current.operand);
        self.current.operand = operand;
    }
}
