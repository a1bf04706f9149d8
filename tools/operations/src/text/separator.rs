//! Finds the separator of CSV whose user has named none.

use std::cmp::Reverse;

use crate::sorting::sort_by_key;

/// In the order of preference: where cells are separated otherwise, a comma is ordinary text.
const SEPARATORS: [u8; 4] = *b"\t;,|";

pub(super) struct Guess {
    pub(super) separator: u8,
    /// Another separator that is not ruled out.
    pub(super) rival: Option<u8>,
}

/// The separators in the first row, each with its number of cells. The most likely separator comes
/// first.
pub(super) struct Candidates(Vec<(u8, usize)>);

impl Candidates {
    pub(super) fn of(first_row: &[u8]) -> Self {
        let counted = SEPARATORS.map(|separator| (separator, cells(first_row, separator)));
        let mut present: Vec<_> = counted.into_iter().filter(|(_, cells)| *cells > 1).collect();
        // Names have no tabs, but often a list in brackets, as in `Size (S;M;L)`.
        let unbracketed = without_brackets(first_row);
        sort_by_key(&mut present, |(sign, _)| {
            Reverse((*sign == b'\t', cells(&unbracketed, *sign)))
        });
        Self(present)
    }

    /// The separator, if the first row leaves no choice.
    pub(super) fn only(&self) -> Option<u8> {
        match self.0.as_slice() {
            [] => Some(b','),
            [(separator, _)] => Some(*separator),
            _ => None,
        }
    }

    /// Prefers a separator that gives this number of columns.
    pub(super) fn by_columns(&self, columns: usize) -> Guess {
        self.choose(|_, count| count == columns)
    }

    /// Prefers a separator that gives both rows the same number of cells.
    pub(super) fn by_next_row(&self, row: &[u8]) -> Guess {
        let Guess { separator, rival } = self.choose(|sign, count| count == cells(row, sign));
        // The next row may be malformed, and fit a less likely separator by chance.
        let likeliest = self.0.first().map(|(sign, _)| *sign).filter(|sign| *sign != separator);
        Guess { separator, rival: rival.or(likeliest) }
    }

    fn choose(&self, fits: impl Fn(u8, usize) -> bool) -> Guess {
        let has_fit = self.0.iter().any(|(sign, count)| fits(*sign, *count));
        let possible = self.0.iter().filter(|(sign, count)| !has_fit || fits(*sign, *count));
        let mut signs = possible.map(|(sign, _)| *sign);
        Guess { separator: signs.next().unwrap_or(b','), rival: signs.next() }
    }
}

fn cells(row: &[u8], separator: u8) -> usize {
    let unquoted = row.split(|byte| *byte == b'"').step_by(2).flatten();
    1 + unquoted.filter(|byte| **byte == separator).count()
}

fn without_brackets(row: &[u8]) -> Vec<u8> {
    row.split(|byte| b"()[]".contains(byte)).step_by(2).flatten().copied().collect()
}
