//! The command blocks of a page of the manual.

/// A fenced `sh` block.
struct Block {
    section: String,
    script: String,
    has_run: bool,
}

pub(crate) struct Page {
    blocks: Vec<Block>,
}

impl Page {
    pub(crate) fn read(name: &str) -> Self {
        let text = std::fs::read_to_string(super::repository().join("docs").join(name)).unwrap();
        let mut lines = text.lines();
        let (mut blocks, mut section) = (Vec::new(), "");
        while let Some(line) = lines.next() {
            if let Some(heading) = line.strip_prefix("## ") {
                section = heading;
            } else if let Some(language) = line.trim_start().strip_prefix("```") {
                let body = lines.by_ref().take_while(|line| line.trim_start() != "```");
                let script: String = body.flat_map(|line| [line, "\n"]).collect();
                // A block without a language could hide commands from the test.
                assert!(matches!(language, "sh" | "text"), "{name}: mark as sh or text: {script}");
                if language == "sh" {
                    assert!(script.starts_with("# On "), "{name}: say where to run: {script}");
                    blocks.push(Block { section: section.into(), script, has_run: false });
                }
            }
        }
        Page { blocks }
    }

    /// Returns the first block of a section that has not run yet.
    #[track_caller]
    pub(crate) fn next_block(&mut self, section: &str) -> String {
        let next = self.blocks.iter_mut().find(|block| block.section == section && !block.has_run);
        let block = next.unwrap_or_else(|| panic!("\"{section}\" has no further block"));
        block.has_run = true;
        block.script.clone()
    }

    /// Starts a section from its first block, for the next node.
    pub(crate) fn repeat(&mut self, section: &str) {
        for block in self.blocks.iter_mut().filter(|block| block.section == section) {
            block.has_run = false;
        }
    }

    /// Leaves a section to another test.
    pub(super) fn skip(&mut self, section: &str) {
        self.blocks.retain(|block| block.section != section);
    }

    #[track_caller]
    pub(super) fn assert_finished(&self) {
        for block in &self.blocks {
            assert!(block.has_run, "no test runs this block:\n{}", block.script);
        }
    }
}
