//! A log of the simulated events, recorded only on request.
//!
//! Recording doubles the time of a run. A failed run is therefore repeated with recording: the same
//! seed gives the same events.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use crate::messages::Node;

/// Maximum number of lines shown for each node after a failure.
const LINES_MAX: usize = 40;

#[derive(Debug, Default)]
pub struct History {
    lines: Option<Vec<(Node, String)>>,
    /// Lines about the whole history, which are too many to show after a failure.
    summary: String,
    now: Duration,
}

impl History {
    /// A history that records every event.
    pub fn recording() -> Self {
        Self { lines: Some(Vec::new()), ..Self::default() }
    }

    pub fn set_now(&mut self, now: Duration) {
        self.now = now;
    }

    pub fn log(&mut self, node: Node, what: impl FnOnce() -> String) {
        if let Some(lines) = &mut self.lines {
            lines.push((node, format!("{:>10.4} {}", self.now.as_secs_f64(), what())));
        }
    }

    pub fn log_summary(&mut self, what: impl FnOnce() -> String) {
        if self.lines.is_some() {
            writeln!(self.summary, "{}", what()).unwrap();
        }
    }

    /// All recorded events, and the summary.
    pub fn text(&self) -> String {
        let lines = self.lines.iter().flatten();
        lines.fold(String::new(), |mut text, (node, line)| {
            writeln!(text, "{node:?} {line}").unwrap();
            text
        }) + &self.summary
    }

    /// Writes the events to the file that the environment variable `HISTORY` names, if any.
    pub fn save(&self) {
        if let Some(file) = std::env::var_os("HISTORY") {
            std::fs::write(file, self.text()).unwrap();
        }
    }

    /// The last events of each node.
    pub fn last_events(&self) -> String {
        let mut nodes: BTreeMap<Node, Vec<&str>> = BTreeMap::new();
        for (node, line) in self.lines.iter().flatten() {
            nodes.entry(*node).or_default().push(line);
        }
        let mut text = String::new();
        for (node, lines) in nodes {
            writeln!(text, "\n{node:?}, the last of {} events:", lines.len()).unwrap();
            for line in lines.iter().skip(lines.len().saturating_sub(LINES_MAX)) {
                writeln!(text, "  {line}").unwrap();
            }
        }
        text
    }
}
