//! The paths in a patchset, such as `/cib/status/node_state[@id='2']/lrm[@id='2']`.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Step<'a> {
    name: &'a str,
    id: Option<&'a str>,
}

#[derive(Debug)]
pub(super) struct PatchPath<'a>(Vec<Step<'a>>);

impl<'a> PatchPath<'a> {
    /// Reads as many steps as are well-formed.
    pub(super) fn parse(mut text: &'a str) -> Self {
        let mut steps = Vec::new();
        while let Some(rest) = text.strip_prefix('/') {
            let (name, rest) = rest.split_at(rest.find(['/', '[']).unwrap_or(rest.len()));
            let predicate = rest.strip_prefix("[@id='").and_then(|id| id.split_once("']"));
            steps.push(Step { name, id: predicate.map(|(id, _)| id) });
            text = predicate.map_or(rest, |(_, rest)| rest);
        }
        Self(steps)
    }

    pub(super) fn is(&self, names: &[&str]) -> bool {
        self.0.len() == names.len() && self.starts_with(names)
    }

    pub(super) fn starts_with(&self, names: &[&str]) -> bool {
        self.0.len() >= names.len()
            && self.0.iter().zip(names).all(|(step, name)| step.name == *name)
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|step| step.name == name)
    }

    /// The ID of the step with this name.
    pub(super) fn id_of(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find(|step| step.name == name)?.id
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_gives_the_ids_of_its_steps() {
        let path = PatchPath::parse(
            "/cib/status/node_state[@id='2']/lrm[@id='2']/lrm_resources\
             /lrm_resource[@id='a']/lrm_rsc_op[@id='a_monitor_10000']",
        );
        assert_eq!(path.id_of("node_state"), Some("2"));
        assert_eq!(path.id_of("lrm_rsc_op"), Some("a_monitor_10000"));
        assert_eq!(path.id_of("lrm_resources"), None);
        assert!(path.starts_with(&["cib", "status"]) && !path.is(&["cib", "status"]));
        assert_eq!(PatchPath::parse("/cib/status").id_of("node_state"), None);
    }

    #[test]
    fn the_text_of_an_id_is_not_a_step() {
        let path = PatchPath::parse("/cib/status/node_state[@id='x/tickets']/lrm[@id='x']");
        assert!(!path.contains("tickets"));
        assert_eq!((path.id_of("node_state"), path.id_of("lrm")), (Some("x/tickets"), Some("x")));
    }
}
