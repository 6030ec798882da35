//! Sends the queries of the installed Grafana dashboard to Prometheus.

use serde_json::Value;

use crate::inspect::fixture::{InspectedCluster, TIMEOUT};
use crate::support::wait_for;

const VARIABLES: [(&str, &str); 3] =
    [("$job", "systole"), ("$instance", "localhost:9665"), ("$__rate_interval", "10m")];

pub(super) struct GrafanaDashboard<'a> {
    cluster: &'a InspectedCluster,
    model: Value,
}

impl<'a> GrafanaDashboard<'a> {
    pub(super) fn installed(cluster: &'a InspectedCluster) -> Self {
        Self { cluster, model: cluster.json("cat /usr/share/systole/systole-grafana.json") }
    }

    /// Waits until each of these panels shows its single value.
    pub(super) fn until(&self, values: &[(&str, &str)]) {
        for &(title, value) in values {
            let panel = items(&self.model["panels"]).find(|it| it["title"] == title).unwrap();
            let query = text(&panel["targets"][0]["expr"]);
            wait_for(
                &format!("{value} in the panel {title}"),
                TIMEOUT,
                || matches!(&self.series(query)[..], [only] if only["value"][1] == value),
            );
        }
    }

    /// Waits until every query returns a number, with the labels of its legend or variable.
    pub(super) fn until_all_have_data(&self) {
        for target in items(&self.model["panels"]).flat_map(|panel| items(&panel["targets"])) {
            let legend = target["legendFormat"].as_str().unwrap_or_default();
            let labels = legend.split("{{").filter_map(|part| Some(part.split_once("}}")?.0));
            self.until_data(text(&target["expr"]), &labels.collect::<Vec<_>>());
        }
        for variable in items(&self.model["templating"]["list"]).filter(|it| it["type"] == "query")
        {
            let arguments = text(&variable["query"]).strip_prefix("label_values(").unwrap();
            let (selector, label) = arguments.trim_end_matches(')').rsplit_once(", ").unwrap();
            self.until_data(selector, &[label]);
        }
    }

    fn until_data(&self, query: &str, labels: &[&str]) {
        let is_usable = |series: &Value| {
            text(&series["value"][1]).parse().is_ok_and(f64::is_finite)
                && labels.iter().all(|label| series["metric"][label].is_string())
        };
        wait_for(query, TIMEOUT, || self.series(query).iter().any(is_usable));
    }

    fn series(&self, query: &str) -> Vec<Value> {
        let query = VARIABLES.iter().fold(query.to_owned(), |it, (name, to)| it.replace(name, to));
        let command = format!("promtool query instant -o json http://127.0.0.1:9090 '{query}'");
        items(&self.cluster.json(&command)).cloned().collect()
    }
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().unwrap().iter()
}

fn text(string: &Value) -> &str {
    string.as_str().unwrap()
}
