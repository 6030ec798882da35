use tempfile::TempDir;

use super::elf::tests::minimal_elf;
use super::*;

const SAMPLE: &[Entry] = &[
    Entry { path: "/usr", mode: 0o755, owner: (0, 0), source: Source::Directory },
    Entry {
        path: "/usr/daemon",
        mode: 0o755,
        owner: (0, 0),
        source: Source::Program { package: "daemon", binary: "daemond" },
    },
    Entry { path: "/usr/unit", mode: 0o640, owner: (0, 0), source: Source::File("systemd/unit") },
    Entry { path: "/usr/rng", mode: 0o644, owner: (0, 0), source: Source::Schema("versions.rng") },
];

/// A temporary directory with the programs and sources of [`SAMPLE`].
struct Fixture(TempDir);

impl Fixture {
    fn new() -> Self {
        let directory = TempDir::new().unwrap();
        let root = directory.path();
        fs::create_dir_all(root.join("systemd")).unwrap();
        fs::write(root.join("daemond"), minimal_elf(&[0xab; 20])).unwrap();
        fs::write(root.join("systemd/unit"), "[Unit]\n").unwrap();
        fs::write(root.join("versions.rng"), "<grammar>versions</grammar>").unwrap();
        Self(directory)
    }

    fn tree(&self) -> PathBuf {
        self.0.path().join("tree")
    }

    fn write_tree(&self) -> Result<(), Failure> {
        let root = self.0.path();
        write_tree(SAMPLE, &self.tree(), &Inputs { root, built: root, generated: root })
    }
}

#[test]
fn what_is_laid_out_is_what_the_table_says() {
    let fixture = Fixture::new();
    fixture.write_tree().unwrap();
    assert_eq!(differences(SAMPLE, &fixture.tree(), fixture.0.path(), Profile::Release), [""; 0]);
    let lines: Vec<String> =
        contents(&fixture.tree()).unwrap().lines().map(str::to_owned).collect();
    assert_eq!(lines.len(), 4);
    assert!(lines[1].starts_with("0755 ") && lines[1].ends_with(&"ab".repeat(20)), "{}", lines[1]);
    assert!(lines[2].starts_with("0644 ") && lines[2].ends_with("/usr/rng"), "{}", lines[2]);
    assert!(lines[3].starts_with("0640 ") && lines[3].ends_with("/usr/unit"), "{}", lines[3]);
}

#[test]
fn laying_out_again_replaces_and_is_the_same() {
    let fixture = Fixture::new();
    fixture.write_tree().unwrap();
    let before = contents(&fixture.tree()).unwrap();
    fs::write(fixture.tree().join("usr/stray"), "left over").unwrap();
    fixture.write_tree().unwrap();
    assert_eq!(contents(&fixture.tree()).unwrap(), before);
}

/// A test case: its name, a change to the tree, and the start of the expected message.
type Corruption = (&'static str, fn(&Path), &'static str);

#[test]
fn every_difference_is_named() {
    let corruptions: &[Corruption] = &[
        (
            "missing",
            |tree| fs::remove_file(tree.join("usr/unit")).unwrap(),
            "/usr/unit: No such file",
        ),
        ("stray", |tree| fs::write(tree.join("usr/x"), "").unwrap(), "/usr/x: is not in the table"),
        (
            "mode",
            |tree| {
                fs::set_permissions(tree.join("usr/unit"), Permissions::from_mode(0o644)).unwrap();
            },
            "/usr/unit: mode 644, not 640",
        ),
        (
            "no-id",
            |tree| fs::write(tree.join("usr/daemon"), &minimal_elf(&[])[..64]).unwrap(),
            "/usr/daemon: no GNU build id",
        ),
        (
            "mutant",
            |tree| {
                let program =
                    [minimal_elf(&[1]), b"no /remove here MIN-2/weaken".to_vec()].concat();
                fs::write(tree.join("usr/daemon"), program).unwrap();
            },
            "/usr/daemon: was built with the mutant MIN-2/weaken",
        ),
        (
            "schema",
            |tree| fs::write(tree.join("usr/rng"), "<grammar/>").unwrap(),
            "/usr/rng: is not the schema",
        ),
        (
            "link",
            |tree| {
                fs::remove_file(tree.join("usr/daemon")).unwrap();
                std::os::unix::fs::symlink("unit", tree.join("usr/daemon")).unwrap();
            },
            "/usr/daemon: has the wrong file type",
        ),
        (
            "shared",
            |tree| fs::hard_link(tree.join("usr/unit"), tree.with_file_name("other")).unwrap(),
            "/usr/unit: has the wrong number of hard links",
        ),
    ];
    for (name, corrupt, expected) in corruptions {
        let fixture = Fixture::new();
        fixture.write_tree().unwrap();
        corrupt(&fixture.tree());
        let found = differences(SAMPLE, &fixture.tree(), fixture.0.path(), Profile::Release);
        assert!(found.iter().any(|line| line.starts_with(expected)), "{name}: {found:?}");
    }
}

#[test]
fn a_program_that_was_not_built_is_named() {
    let fixture = Fixture::new();
    fs::remove_file(fixture.0.path().join("daemond")).unwrap();
    let why = fixture.write_tree().unwrap_err();
    assert!(why.0.contains("daemond"), "{why}");
    assert!(!fixture.tree().exists(), "half a tree is left");
}

#[test]
fn a_folder_with_other_things_is_refused() {
    let fixture = Fixture::new();
    fs::create_dir_all(fixture.tree()).unwrap();
    fs::write(fixture.tree().join("letters"), "mine").unwrap();
    let why = fixture.write_tree().unwrap_err();
    assert!(why.0.contains("letters"), "{why}");
    assert!(fixture.tree().join("letters").exists());
}

#[test]
fn the_table_names_folders_first_and_every_path_once() {
    let mut seen = BTreeSet::from([""]);
    for entry in TABLE.iter() {
        let (directory, name) = entry.path.rsplit_once('/').unwrap();
        assert!(seen.contains(directory) && !name.is_empty(), "{}: folder first", entry.path);
        assert!(seen.insert(entry.path), "{} stands twice", entry.path);
    }
    assert!(packages(&TABLE).contains("systole-replay"));
}

#[test]
fn every_page_source_is_installed() {
    let sources = Workspace::find().unwrap().root.join("packaging/man");
    for source in paths(&sources) {
        let is_its_page = |entry: &Entry| {
            entry.path.starts_with("/usr/share/man/") && entry.path.ends_with(&source)
        };
        assert!(TABLE.iter().any(is_its_page), "packaging/man{source} is not in the table");
    }
}

/// That the table has every file of the schema is checked whenever a tree is laid out.
#[test]
fn schema_files_keep_their_names() {
    for entry in TABLE.iter() {
        if let Source::Schema(name) = entry.source {
            let directory = if name == "pacemaker-4.0.rng" { "systole" } else { "pacemaker" };
            assert_eq!(entry.path, format!("/usr/share/{directory}/{name}"));
        }
    }
}
