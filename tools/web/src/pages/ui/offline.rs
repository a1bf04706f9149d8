//! The banner of a page whose figures are old, because the cluster or the page's server is silent.

use maud::{Html, html};
use thalweg_protocol::TimestampMs;

use super::icon::{Icon, icon};
use super::text::time;

/// Where a page and its figures come from.
#[derive(Debug, Default)]
pub(crate) struct PageSource {
    /// The broker that serves the page, if the viewer knows it.
    pub(crate) broker: Option<i32>,
    /// The other brokers with the URLs of their consoles.
    pub(crate) other_consoles: Vec<(i32, String)>,
    /// The time of the figures, while the cluster does not answer.
    pub(crate) old_figures: Option<TimestampMs>,
}

impl PageSource {
    /// If an update fails, the script shows the banner with the sentence in `data-silent`.
    pub(super) fn banner(&self) -> Html {
        let silent = self.broker.map_or_else(
            || "The server of this page does not answer".to_owned(),
            |broker| format!("Broker {broker}, which serves this page, does not answer"),
        );
        html! {
            div #offline role="status" data-live data-silent=(silent) hidden[self.old_figures.is_none()] {
                (icon(Icon::Question))
                div {
                    p #offline-reason {
                        @if let Some(old) = self.old_figures {
                            "The cluster does not answer. The figures are from " (time(old)) "."
                        }
                    }
                    @if !self.other_consoles.is_empty() {
                        p #consoles {
                            "The console is also at "
                            @for (index, (broker, url)) in self.other_consoles.iter().enumerate() {
                                @if index > 0 { ", " }
                                a href=(url) { "broker " (broker) }
                            }
                            "."
                        }
                    }
                }
            }
        }
    }
}
