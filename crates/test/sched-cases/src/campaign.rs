//! Generates a CIB for each seed, and compares two `crm_simulate` programs on it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use compare::xml::random::Rng;

use crate::compare::{Depth, Difference, Program, RunStatus, difference};
use crate::config::{self, Size, node_name};
use crate::history;
use crate::recorded::{self, Recorded};
use crate::shrink::shrink;
use crate::tree::Element;
use crate::versions;

/// The programs and settings of a comparison.
#[derive(Debug)]
pub struct Campaign {
    /// Upstream's program, whose output counts as correct.
    pub reference: Program,
    /// The program under test.
    pub ours: Program,
    /// A later upstream version. If it agrees with Systole, a difference from the reference counts
    /// as a version difference.
    pub newer: Option<Program>,
    /// Recorded CIBs to mutate. Without them, all CIBs are generated from scratch.
    pub recorded: Option<Recorded>,
    pub depth: Depth,
    /// A directory for temporary files.
    pub scratch: PathBuf,
    /// The maximum number of comparisons for shrinking one CIB. 0 disables shrinking.
    pub budget: usize,
}

/// The result of one seed.
#[derive(Debug)]
pub enum Outcome {
    /// Both programs produce the same output.
    Same,
    /// The reference rejects this CIB, for the given reason.
    Refused(String, Element),
    /// The programs differ on this CIB.
    Differs(Difference, Element),
    /// The programs differ on this CIB because of a change in a later upstream version.
    OfVersion(Difference, Element),
}

/// The totals of a campaign.
#[derive(Debug, Default)]
pub struct Counts {
    pub same: usize,
    pub refused: usize,
    /// The seeds with an unexplained difference, by [`Difference::class`].
    pub classes: BTreeMap<String, Vec<u64>>,
    /// The seeds with a version difference, by class.
    pub of_version: BTreeMap<String, Vec<u64>>,
}

impl Counts {
    /// The number of seeds with an unexplained difference.
    #[must_use]
    pub fn differing(&self) -> usize {
        self.classes.values().map(Vec::len).sum()
    }
}

impl Campaign {
    /// Generates the CIB for a seed. For half of the seeds, the reference extends the history by
    /// simulating transitions.
    ///
    /// # Errors
    /// When the reference cannot be started.
    pub fn cluster(&self, seed: u64) -> std::io::Result<Element> {
        let mut cib = match &self.recorded {
            Some(recorded) => recorded.cluster(seed)?,
            None => generate_cib(seed),
        };
        let mut rng = Rng::new(seed ^ 0x5EED);
        if seed % 8 < 4 {
            return Ok(cib);
        }
        if self.recorded.is_none() && rng.below(3) > 0 {
            *cib.child("status") = Element::new("status");
        }
        for _ in 0..1 + rng.below(3) {
            if let Some(next) = self.simulate_transition(&mut rng, &cib)? {
                cib = next;
            }
            if rng.once_in(2) {
                history::mutate(&mut rng, &mut cib);
            }
        }
        Ok(cib)
    }

    /// Simulates one transition with the reference, possibly with an injected failure or node
    /// event. Returns the resulting CIB, or `None` if the reference wrote none.
    fn simulate_transition(
        &self,
        rng: &mut Rng,
        cib: &Element,
    ) -> std::io::Result<Option<Element>> {
        let (input, output) = (self.scratch.join("in.xml"), self.scratch.join("out.xml"));
        std::fs::write(&input, cib.text())?;
        let _ = std::fs::remove_file(&output);
        let paths = [&input, &output].map(|path| path.to_string_lossy().into_owned());
        let (node, rsc) = match &self.recorded {
            Some(_) => recorded::pick_node_and_resource(rng, cib),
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

    /// Runs both programs on a CIB and compares their output.
    ///
    /// # Errors
    /// When one of them cannot be started.
    pub fn compare(&self, cib: &Element) -> std::io::Result<Outcome> {
        let input = self.scratch.join("case.xml");
        if self.depth == Depth::Decisions {
            let mut compatible = cib.clone();
            versions::downgrade_input(&mut compatible);
            std::fs::write(&input, compatible.text())?;
        } else {
            std::fs::write(&input, cib.text())?;
        }
        let upstream = self.reference.simulate(&input, &self.scratch, self.depth)?;
        // A transition graph with a cycle gives exit status 1, which is a valid result to compare.
        if !matches!(upstream.end, RunStatus::Exit(0 | 1)) {
            let why = upstream.stderr.lines().last().unwrap_or_default().to_owned();
            return Ok(Outcome::Refused(format!("{:?}: {why}", upstream.end), cib.clone()));
        }
        let ours = self.ours.simulate(&input, &self.scratch, self.depth)?;
        let Some(found) = difference(&upstream, &ours) else { return Ok(Outcome::Same) };
        if self.depth == Depth::Decisions && versions::explain(&found, cib).is_some() {
            return Ok(Outcome::OfVersion(found, cib.clone()));
        }
        if let Some(newer) = &self.newer
            && difference(&newer.simulate(&input, &self.scratch, self.depth)?, &ours).is_none()
        {
            return Ok(Outcome::OfVersion(found, cib.clone()));
        }
        Ok(Outcome::Differs(found, cib.clone()))
    }

    /// Runs one seed. If the programs differ, shrinks the CIB while the difference keeps its class.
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
        let small = shrink(whole, self.budget, &mut |candidate| {
            let now = match self.compare(candidate) {
                Ok(Outcome::Differs(now, _)) if !of_version => now,
                Ok(Outcome::OfVersion(now, _)) if of_version => now,
                _ => return false,
            };
            let is_same_class = now.class() == found.class();
            if is_same_class {
                last = now;
            }
            is_same_class
        });
        Ok(if of_version { Outcome::OfVersion(last, small) } else { Outcome::Differs(last, small) })
    }

    /// Runs the seeds and passes each outcome to `on_outcome`. CIBs that differ or are rejected are
    /// saved in the directory `keep`.
    ///
    /// # Errors
    /// When one of the programs cannot be started, or a file cannot be written.
    pub fn run(
        &self,
        seeds: impl Iterator<Item = u64>,
        keep: Option<&Path>,
        on_outcome: &mut dyn FnMut(u64, &Outcome),
    ) -> std::io::Result<Counts> {
        let mut counts = Counts::default();
        for seed in seeds {
            let outcome = self.seed(seed)?;
            on_outcome(seed, &outcome);
            match &outcome {
                Outcome::Same => counts.same += 1,
                Outcome::Refused(_, cib) => {
                    counts.refused += 1;
                    if let Some(directory) = keep {
                        std::fs::write(directory.join(format!("refused-{seed}.xml")), cib.text())?;
                    }
                }
                Outcome::Differs(found, cib) => {
                    counts.classes.entry(found.class()).or_default().push(seed);
                    if let Some(directory) = keep {
                        std::fs::write(directory.join(format!("{seed}.xml")), cib.text())?;
                    }
                }
                Outcome::OfVersion(found, cib) => {
                    counts.of_version.entry(found.class()).or_default().push(seed);
                    if let Some(directory) = keep {
                        std::fs::write(directory.join(format!("version-{seed}.xml")), cib.text())?;
                    }
                }
            }
        }
        Ok(counts)
    }
}

/// Generates the CIB for a seed with a random history, without running another program.
#[must_use]
pub fn generate_cib(seed: u64) -> Element {
    let mut rng = Rng::new(seed);
    let mut cib = config::cluster(&mut rng, Size::of(seed));
    history::generate(&mut rng, &mut cib);
    if rng.once_in(3) {
        history::mutate(&mut rng, &mut cib);
    }
    cib
}
