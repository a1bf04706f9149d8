//! The state of a mirror, above each tab of its topic.

use maud::{Html, html};
use thalweg_client::DescribedTopic;
use thalweg_operations::migration::{self, CopyState, MirrorStatus};

use crate::pages::ui::{self, Tone};
use crate::pages::viewer::Viewer;

/// Nothing for a topic that is no mirror.
pub(super) async fn notice(viewer: &Viewer, topic: &DescribedTopic) -> Html {
    let notice = match migration::mirror_status(&viewer.client.admin(), topic).await {
        // A refresh empties the notice of a mirror that was promoted meanwhile.
        Ok(None) if viewer.is_refresh => html! {},
        Ok(None) => return html! {},
        Ok(Some(status)) => ui::notice(tone(status.state), &state(&status)),
        Err(failure) => ui::notice(
            Tone::Unknown,
            &html! { "This topic is a read-only mirror, whose state is not known: " (ui::prose(&failure.into_wording().for_http())) },
        ),
    };
    html! { div #mirror data-live { (notice) } }
}

fn state(status: &MirrorStatus) -> Html {
    html! {
        p data-state=(status.state.name()) {
            strong { "This topic is a read-only mirror. " } (status.sentence()) ". "
            (ui::prose("`thalweg migrate promote` makes it writable."))
        }
        @for remark in status.remarks() { p { (ui::prose(&remark)) } }
    }
}

fn tone(state: CopyState) -> Tone {
    match state {
        CopyState::Following => Tone::Good,
        CopyState::Copying => Tone::Plain,
        _ if state.is_stopped() => Tone::Bad,
        _ => Tone::Warn,
    }
}
