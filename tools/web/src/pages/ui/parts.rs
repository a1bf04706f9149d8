//! Small components.

use maud::{Html, html};

use super::icon::{Icon, icon};
use super::text::{name, time};
use crate::forms::ResultFooter;

/// The meaning of a colour, from harmless to grave. A colour always comes with a word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tone {
    #[default]
    Plain,
    Good,
    Unknown,
    Warn,
    Bad,
}

impl Tone {
    /// The value of the attribute `data-tone`.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Good => "good",
            Self::Unknown => "unknown",
            Self::Warn => "warn",
            Self::Bad => "bad",
        }
    }

    const fn icon(self) -> Icon {
        match self {
            Self::Plain => Icon::Pulse,
            Self::Good => Icon::Check,
            Self::Unknown => Icon::Question,
            Self::Warn | Self::Bad => Icon::Alert,
        }
    }
}

pub(crate) fn badge(tone: Tone, word: &str) -> Html {
    html! { span.badge data-tone=(tone.name()) { (word) } }
}

/// A link whose text is the name of a topic, a group or a user.
pub(crate) fn link(href: &str, text: &str) -> Html {
    html! { a href=(href) { (name(text)) } }
}

/// The answer to the main question of a page, in one sentence.
pub(crate) fn verdict(tone: Tone, headline: &str, detail: &Html) -> Html {
    html! {
        div #verdict .verdict data-live data-tone=(tone.name()) {
            span.mark { (icon(tone.icon())) }
            div { h2 { (name(headline)) } div.detail { (detail) } }
        }
    }
}

pub(crate) fn notice(tone: Tone, body: &Html) -> Html {
    html! {
        div.notice data-tone=(tone.name()) {
            @if tone != Tone::Plain { (icon(tone.icon())) }
            div { (body) }
        }
    }
}

/// The last line of the page with the result of a form.
pub(crate) fn result_footer(footer: &ResultFooter) -> Html {
    html! {
        p #result-time .dim {
            a #result-address href=(footer.address) { "This page" } " is from " (time(footer.sent)) "."
        }
    }
}

pub(crate) fn section(title: &str, aside: &Html, body: &Html) -> Html {
    html! { section { header { h2 { (title) } div.aside { (aside) } } (body) } }
}

/// Stands in for a list without rows, and says how it gets some.
pub(crate) fn empty(title: &str, hint: &Html) -> Html {
    html! { div.empty { h2 { (name(title)) } div { (hint) } } }
}

/// A line for a shell, which is quoted already.
pub(crate) fn command_line(line: &str) -> Html {
    html! {
        div.shell {
            code.command { (name(line)) }
            button.quiet type="button" data-copy=(line) title="Copy" aria-label="Copy the command" {
                (icon(Icon::Copy))
            }
        }
    }
}

/// A bar that shows a share.
pub(crate) fn meter(part: u64, whole: u64, tone: Tone) -> Html {
    let percent = (u128::from(part.min(whole)) * 100).div_ceil(u128::from(whole.max(1)));
    html! {
        svg.meter data-tone=(tone.name()) role="img" aria-label={ (percent) " %" } {
            rect width={ (percent) "%" } height="100%" {}
        }
    }
}
