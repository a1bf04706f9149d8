//! The large figures at the top of a page.

use maud::{Html, html};
use thalweg_operations::monitor::{Rate, short};
use thalweg_operations::values;

use super::text::{self, UNKNOWN};

/// A number of at most seven characters, with its unit. No constructor takes a text, so a figure
/// always fits its tile. A chart's legend rounds in the same way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Figure {
    number: String,
    unit: String,
}

impl Figure {
    pub(crate) fn count(count: impl TryInto<i64>) -> Self {
        Self::of(&short(count.try_into().unwrap_or(i64::MAX)))
    }

    pub(crate) fn records(count: Option<i64>) -> Self {
        let unit = if count == Some(1) { "record" } else { "records" };
        Self { unit: unit.to_owned(), ..count.map_or_else(Self::unknown, Self::count) }
    }

    pub(crate) fn size(bytes: Option<u64>) -> Self {
        bytes.map_or_else(Self::unknown, |bytes| Self::of(&values::size(bytes)))
    }

    pub(crate) fn age(ms: Option<i64>) -> Self {
        Self::of(&text::age(ms))
    }

    pub(crate) fn rate(rate: Option<Rate>) -> Self {
        Self { number: text::rate(rate), unit: "/s".to_owned() }
    }

    pub(crate) fn byte_rate(rate: Option<Rate>) -> Self {
        Self::of(&text::byte_rate(rate))
    }

    fn unknown() -> Self {
        Self::of(UNKNOWN)
    }

    fn of(formatted: &str) -> Self {
        let (number, unit) = formatted.split_once(' ').unwrap_or((formatted, ""));
        Self { number: number.to_owned(), unit: unit.to_owned() }
    }
}

/// A row of figures with their labels.
pub(crate) fn stats(items: &[(&'static str, Figure)]) -> Html {
    html! {
        dl.stats {
            @for (label, figure) in items {
                div { dt { (label) } dd { (figure.number) " " small { (figure.unit) } } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_figures_have_at_most_seven_characters() {
        let rate = Some(Rate::from_tenths(i64::MAX));
        let century_ms = 100 * 365 * 24 * 60 * 60 * 1_000;
        for figure in [
            Figure::count(u64::MAX),
            Figure::records(Some(123_456_789)),
            Figure::size(Some(u64::MAX)),
            Figure::age(Some(century_ms)),
            Figure::rate(rate),
            Figure::byte_rate(rate),
        ] {
            assert!(figure.number.len() <= 7 && figure.unit.len() <= 7, "{figure:?}");
        }
    }
}
