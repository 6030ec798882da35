//! Seeds, one after the other, through two programs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use compare::xml::random::Rng;

use crate::compare::{Depth, Difference, End, Program, difference};
use crate::config::{self, Size, node_name};
use crate::history;
use crate::recorded::{self, Recorded};
use crate::shrink::shrink;
use crate::tree::Element;
use crate::versions;

/// What is run, and where.
#[derive(Debug)]
pub struct Campaign {
    /// Whose decisions are right.
    pub reference: Program,
    /// Whose are looked at.
    pub ours: Program,
    /// A later version of the reference: what it decides as ours do is a difference of
    /// version.
    pub newer: Option<Program>,
    /// Clusters to begin with; none: all are invented.
    pub recorded: Option<Recorded>,
    /// What is compared.
    pub depth: Depth,
    /// A folder for files.
    pub scratch: PathBuf,
    /// How many questions may be asked to cut down one cluster; 0: it stays as it is.
    pub budget: usize,
}

/// What came of a seed.
#[derive(Debug)]
pub enum Outcome {
    /// Both say the same.
    Same,
    /// The reference does not take it.
    Refused(String, Element),
    /// They differ, in this cluster.
    Differs(Difference, Element),
    /// They differ in this cluster, and a later version of the reference says what ours says.
    OfVersion(Difference, Element),
}

/// What came of all.
#[derive(Debug, Default)]
pub struct Counts {
    /// Seeds of which both say the same.
    pub same: usize,
    /// Seeds that the reference does not take.
    pub refused: usize,
    /// Seeds by class of what differs.
    pub classes: BTreeMap<String, Vec<u64>>,
    /// As above, for differences of version.
    pub of_version: BTreeMap<String, Vec<u64>>,
}

impl Counts {
    /// How many differ.
    #[must_use]
    pub fn differing(&self) -> usize {
        self.classes.values().map(Vec::len).sum()
    }
}

impl Campaign {
    /// The cluster of a seed. Of two seeds one has a history that the reference has made.
    ///
    /// # Errors
    /// When the reference cannot be started.
    pub fn cluster(&self, seed: u64) -> std::io::Result<Element> {
        let mut cib = match &self.recorded {
            Some(recorded) => recorded.cluster(seed)?,
            None => invented(seed),
        };
        let mut rng = Rng::new(seed ^ 0x5EED);
        if seed % 8 < 4 {
            return Ok(cib);
        }
        if self.recorded.is_none() && rng.below(3) > 0 {
            *cib.child("status") = Element::new("status");
        }
        for _ in 0..1 + rng.below(3) {
            if let Some(next) = self.step(&mut rng, &cib)? {
                cib = next;
            }
            if rng.once_in(2) {
                history::disturb(&mut rng, &mut cib);
            }
        }
        Ok(cib)
    }

    /// The cluster after what the reference does, with things that happen before.
    fn step(&self, rng: &mut Rng, cib: &Element) -> std::io::Result<Option<Element>> {
        let (input, output) = (self.scratch.join("in.xml"), self.scratch.join("out.xml"));
        std::fs::write(&input, cib.text())?;
        let _ = std::fs::remove_file(&output);
        let paths = [&input, &output].map(|path| path.to_string_lossy().into_owned());
        let (node, rsc) = match &self.recorded {
            Some(_) => recorded::somebody(rng, cib),
            None => (node_name(rng.below(4)), format!("rsc{}", 1 + rng.below(6))),
        };
        let (op, rc) = (
            rng.one(&["start_0", "stop_0", "monitor_10000", "promote_0", "monitor_0"]),
            rng.one(&["1", "5", "7", "8", "9"]),
        );
        let failure = format!("{rsc}_{op}@{node}={rc}");
        let mut args = vec!["-x", &paths[0], "-S", "-Q", "-O", &paths[1]];
        match rng.below(8) {
            0 => args.extend(["-F", &failure]),
            1 => args.extend(["-i", &failure]),
            2 => args.extend(["-u", &node]),
            3 => args.extend(["-d", &node]),
            4 => args.extend(["-f", &node]),
            _ => {}
        }
        self.reference.run(&args, &self.scratch)?;
        let Ok(text) = std::fs::read(&output) else { return Ok(None) };
        Ok(Element::parse(&text).ok())
    }

    /// What both say of a cluster.
    ///
    /// # Errors
    /// When one of them cannot be started.
    pub fn compare(&self, cib: &Element) -> std::io::Result<Outcome> {
        let input = self.scratch.join("case.xml");
        if self.depth == Depth::Decisions {
            let mut understood = cib.clone();
            versions::understood_by_both(&mut understood);
            std::fs::write(&input, understood.text())?;
        } else {
            std::fs::write(&input, cib.text())?;
        }
        let theirs = self.reference.says(&input, &self.scratch, self.depth)?;
        // A graph with a circle ends with 1: that is an answer, too.
        if !matches!(theirs.end, End::Exit(0 | 1)) {
            let why = theirs.complaints.lines().last().unwrap_or_default().to_owned();
            return Ok(Outcome::Refused(format!("{:?}: {why}", theirs.end), cib.clone()));
        }
        let ours = self.ours.says(&input, &self.scratch, self.depth)?;
        let Some(found) = difference(&theirs, &ours) else { return Ok(Outcome::Same) };
        if self.depth == Depth::Decisions && versions::made(&found, cib).is_some() {
            return Ok(Outcome::OfVersion(found, cib.clone()));
        }
        if let Some(newer) = &self.newer
            && difference(&newer.says(&input, &self.scratch, self.depth)?, &ours).is_none()
        {
            return Ok(Outcome::OfVersion(found, cib.clone()));
        }
        Ok(Outcome::Differs(found, cib.clone()))
    }

    /// What comes of a seed, cut down where they differ.
    ///
    /// # Errors
    /// When one of them cannot be started.
    pub fn seed(&self, seed: u64) -> std::io::Result<Outcome> {
        let cib = self.cluster(seed)?;
        let first = self.compare(&cib)?;
        let (found, whole, of_version) = match &first {
            Outcome::Differs(found, whole) => (found, whole, false),
            Outcome::OfVersion(found, whole) => (found, whole, true),
            Outcome::Same | Outcome::Refused(..) => return Ok(first),
        };
        let mut last = found.clone();
        let small = shrink(whole, self.budget, &mut |tried| {
            let now = match self.compare(tried) {
                Ok(Outcome::Differs(now, _)) if !of_version => now,
                Ok(Outcome::OfVersion(now, _)) if of_version => now,
                _ => return false,
            };
            let alike = now.class() == found.class();
            if alike {
                last = now;
            }
            alike
        });
        Ok(if of_version { Outcome::OfVersion(last, small) } else { Outcome::Differs(last, small) })
    }

    /// Runs seeds, and tells what differs. Clusters that differ are left in `keep`.
    ///
    /// # Errors
    /// When one of the programs cannot be started, or a file cannot be written.
    pub fn run(
        &self,
        seeds: impl Iterator<Item = u64>,
        keep: Option<&Path>,
        tell: &mut dyn FnMut(u64, &Outcome),
    ) -> std::io::Result<Counts> {
        let mut counts = Counts::default();
        for seed in seeds {
            let outcome = self.seed(seed)?;
            tell(seed, &outcome);
            match &outcome {
                Outcome::Same => counts.same += 1,
                Outcome::Refused(_, cib) => {
                    counts.refused += 1;
                    if let Some(folder) = keep {
                        std::fs::write(folder.join(format!("refused-{seed}.xml")), cib.text())?;
                    }
                }
                Outcome::Differs(found, cib) => {
                    counts.classes.entry(found.class()).or_default().push(seed);
                    if let Some(folder) = keep {
                        std::fs::write(folder.join(format!("{seed}.xml")), cib.text())?;
                    }
                }
                Outcome::OfVersion(found, cib) => {
                    counts.of_version.entry(found.class()).or_default().push(seed);
                    if let Some(folder) = keep {
                        std::fs::write(folder.join(format!("version-{seed}.xml")), cib.text())?;
                    }
                }
            }
        }
        Ok(counts)
    }
}

/// The cluster of a seed with an invented history: needs no other program.
#[must_use]
pub fn invented(seed: u64) -> Element {
    let mut rng = Rng::new(seed);
    let mut cib = config::cluster(&mut rng, Size::of(seed));
    history::invent(&mut rng, &mut cib);
    if rng.once_in(3) {
        history::disturb(&mut rng, &mut cib);
    }
    cib
}
