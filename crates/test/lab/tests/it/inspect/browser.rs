//! Drives a headless Chromium on n1 through WebDriver. The node has no route out of the lab.

use lab::NODE_SHARE;
use serde_json::{Value, json};

use super::fixture::{Background, InspectedCluster, TIMEOUT};
use crate::support::wait_for;

const DRIVER: &str = "http://127.0.0.1:9515";

pub(super) struct Browser<'a> {
    cluster: &'a InspectedCluster,
    session: String,
    _driver: Background,
}

impl<'a> Browser<'a> {
    pub(super) fn open(cluster: &'a InspectedCluster, url: &str) -> Self {
        let _driver = cluster.spawn("env HOME=/tmp chromedriver --port=9515");
        cluster.until(&format!("curl -s --noproxy '*' {DRIVER}/status"), r#""ready":true"#);
        let mut browser = Self { cluster, session: format!("{DRIVER}/session"), _driver };
        // Lab nodes run as root, for which Chromium has no sandbox.
        let args = [
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--window-size=1300,1000",
        ];
        let session = browser.post(
            "",
            &json!({"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": args}}}}),
        );
        browser.session += &format!("/{}", session["sessionId"].as_str().unwrap());
        browser.post("/url", &json!({"url": url}));
        browser
    }

    pub(super) fn evaluate(&self, expression: &str) -> Value {
        self.post("/execute/sync", &json!({"script": format!("return {expression}"), "args": []}))
    }

    #[track_caller]
    pub(super) fn until(&self, selector: &str, text: &str) {
        let condition =
            format!("document.querySelector({selector:?})?.textContent.includes({text:?})");
        wait_for(&condition, TIMEOUT, || self.evaluate(&condition) == true);
    }

    pub(super) fn click(&self, selector: &str) {
        self.evaluate(&format!("document.querySelector({selector:?}).click()"));
    }

    pub(super) fn is_visible(&self, selector: &str) -> bool {
        self.evaluate(&format!("document.querySelector({selector:?}).offsetHeight > 0")) == true
    }

    /// Chromium's window cannot be this narrow, so the screen is emulated.
    pub(super) fn emulate_phone(&self) {
        let params = json!({"width": 360, "height": 740, "deviceScaleFactor": 1, "mobile": true});
        let command = json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": params});
        self.post("/goog/cdp/execute", &command);
    }

    /// Writes a file in `target/tmp`. `status-page.png` is the source of the README's picture.
    pub(super) fn save_screenshot(&self, file: &str) {
        self.cluster.sh(
            1,
            &format!(
                "curl -s --noproxy '*' {}/screenshot | cut -d'\"' -f4 | base64 -d > \
             {NODE_SHARE}/{file}",
                self.session
            ),
        );
        std::fs::copy(
            self.cluster.lab.dir().share().join(file),
            format!("{}/{file}", env!("CARGO_TARGET_TMPDIR")),
        )
        .unwrap();
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        let (url, body) = (format!("{}{path}", self.session), body.to_string());
        let text = self
            .cluster
            .lab
            .run_in(1, &["curl", "-s", "--noproxy", "*", "--json", &body, &url])
            .unwrap();
        let value = serde_json::from_str::<Value>(&text).unwrap()["value"].take();
        assert!(value["error"].is_null(), "{body}: {text}");
        value
    }
}
