//! Line drawings on a grid of 16 by 16, in the colour of the text around them.

use maud::{Html, html};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Icon {
    Alert,
    Brokers,
    Check,
    Clients,
    Copy,
    Download,
    Groups,
    Keyboard,
    Leave,
    Moves,
    Pause,
    Play,
    Plus,
    Pulse,
    Question,
    Queues,
    Schemas,
    Search,
    Send,
    Theme,
    Topics,
    Transactions,
    Trash,
    Undo,
    User,
}

impl Icon {
    const fn path(self) -> &'static str {
        match self {
            Self::Alert => "M8 2.2 14.3 13.3H1.7ZM8 6.5v3M8 11.4v.1",
            Self::Brokers => "M2 2.5h12V7H2ZM2 9h12v4.5H2ZM4.5 4.8h.1M4.5 11.3h.1",
            Self::Check => "m3 8.5 3.3 3.3L13 4.8",
            Self::Clients => "M6 1.5v3M10 1.5v3M3.5 4.5h9V7a4.5 4.5 0 0 1-9 0ZM8 11.5v3",
            Self::Copy => "M5.5 5.5h8v8h-8ZM10.5 3V2.5h-8v8H3",
            Self::Download => "M8 2v8M4.5 7 8 10.5 11.5 7M2.5 13.5h11",
            Self::Groups => {
                "M5.5 8a2 2 0 1 0-4 0 2 2 0 0 0 4 0h9M14.5 3h-4C8 3 8.5 8 6 8s2 5 4.5 5h4"
            }
            Self::Keyboard => "M1.5 4h13v8.5h-13ZM4.5 6.8h.1M8 6.8h.1M11.5 6.8h.1M5 9.8h6",
            Self::Leave => "M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3-3 3",
            Self::Moves => "M2 5h11.5M11 2.5 13.5 5 11 7.5M14 11H2.5M5 8.5 2.5 11 5 13.5",
            Self::Pause => "M5.5 3v10M10.5 3v10",
            Self::Play => "M4.5 2.8v10.4L13 8Z",
            Self::Plus => "M8 3v10M3 8h10",
            Self::Pulse => "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
            Self::Question => "M5.3 5.7a2.7 2.7 0 1 1 4.1 2.3C8.5 8.6 8 9 8 10M8 12.9v.1",
            Self::Queues => "M2 4v8M5 4v8M8 4v8M10.5 8h4M12.5 5.8 14.7 8l-2.2 2.2",
            Self::Schemas => {
                "M6 2.5c-3.5 0-.5 5.5-4 5.5 3.5 0 .5 5.5 4 5.5M10 2.5c3.5 0 .5 5.5 4 5.5-3.5 0-.5 5.5-4 5.5"
            }
            Self::Search => "M11.5 7a4.5 4.5 0 1 0-9 0 4.5 4.5 0 0 0 9 0M10.3 10.3 14 14",
            Self::Send => "M14 2 2 6.5l5 2.5 2.5 5ZM14 2 7 9",
            Self::Theme => {
                "M14 8A6 6 0 1 0 2 8a6 6 0 0 0 12 0M8 2v12M8 6.5l3.2-3.2M8 10l5.2-5.2M8.5 13l5.3-5.3"
            }
            Self::Topics => "M8 2 14 5 8 8 2 5ZM2 8.2l6 3 6-3M2 11.2l6 3 6-3",
            Self::Transactions => "M4.5 2.5h-2v11h2M11.5 2.5h2v11h-2M5.5 8.2 7.3 10l3.3-3.8",
            Self::Trash => "M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.6 9h6.8l.6-9",
            Self::Undo => "M5.5 2.5 2.5 5.5l3 3M2.5 5.5H10a3.8 3.8 0 0 1 0 7.6H6",
            Self::User => {
                "M10.7 5a2.7 2.7 0 1 0-5.4 0 2.7 2.7 0 0 0 5.4 0M2.8 14c0-5.3 10.4-5.3 10.4 0"
            }
        }
    }
}

pub(crate) fn icon(icon: Icon) -> Html {
    html! { svg.icon viewBox="0 0 16 16" aria-hidden="true" { path d=(icon.path()) {} } }
}

/// The contour lines of a valley, and the line along its bottom: a thalweg.
pub(crate) fn logo() -> Html {
    html! {
        svg.logo viewBox="0 0 32 32" aria-hidden="true" {
            rect width="32" height="32" rx="8" {}
            path.contour d="M12 0c-2 5-7 6-6 12s7 6 5 12-4 5-4 8M27 0c-1 6-8 7-7 11s8 6 6 13-4 5-4 8" {}
            path d="M19.5 0C18 6 12 7 13 11.5s7.5 6 5.5 12.5-4 5-4 8" {}
        }
    }
}
