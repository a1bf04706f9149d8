//! Filters, sorts and pages long tables. All their state is in the URL.

use maud::{Html, html};
use thalweg_operations::values::grouped;

use super::icon::{Icon, icon};
use super::links;

const ROWS_PER_PAGE: usize = 100;

/// One page of a table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Paging {
    /// Counts from 1.
    page: usize,
    rows: usize,
}

impl Paging {
    /// A page beyond the end becomes the last page, because rows vanish while a page is open.
    pub(crate) fn new(page: Option<usize>, rows: usize) -> Self {
        Self { page: page.unwrap_or(1).clamp(1, rows.div_ceil(ROWS_PER_PAGE).max(1)), rows }
    }

    fn range(self) -> std::ops::Range<usize> {
        (self.page - 1) * ROWS_PER_PAGE..(self.page * ROWS_PER_PAGE).min(self.rows)
    }

    pub(crate) fn slice<T>(self, rows: &[T]) -> &[T] {
        rows.get(self.range()).unwrap_or_default()
    }

    /// Links to the neighbouring pages, if there are any.
    pub(crate) fn links(self, href: impl Fn(usize) -> String) -> Html {
        let range = self.range();
        html! {
            @if self.rows > ROWS_PER_PAGE {
                nav.paging aria-label="Pages" {
                    span.dim { (grouped(range.start + 1)) "–" (grouped(range.end)) " of " (grouped(self.rows)) }
                    @if range.start > 0 { a.button rel="prev" href=(href(self.page - 1)) { "Previous" } }
                    @if range.end < self.rows { a.button rel="next" href=(href(self.page + 1)) { "Next" } }
                }
            }
        }
    }
}

/// The state of a table that can be filtered by name and sorted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FilterAndOrder<'a> {
    pub(crate) path: &'static str,
    pub(crate) filter: &'a str,
    pub(crate) sort: &'static str,
    /// Other parameters, which links keep.
    pub(crate) others: &'a [(&'a str, &'a str)],
}

impl FilterAndOrder<'_> {
    /// Whether the filter is a part of a name, in any case.
    pub(crate) fn matcher(&self) -> impl Fn(&str) -> bool + use<> {
        let filter = self.filter.trim().to_lowercase();
        move |name| filter.is_empty() || name.to_lowercase().contains(&filter)
    }

    fn href(&self, sort: &str, page: &str) -> String {
        let own = [("q", self.filter), ("sort", sort), ("page", page)];
        links::with_query(self.path, &[&own[..], self.others].concat())
    }

    /// The form with the filter, followed by `controls`.
    pub(crate) fn form(&self, placeholder: &str, controls: &Html) -> Html {
        html! {
            form.toolbar data-filter action=(self.path) role="search" {
                label.search {
                    (icon(Icon::Search))
                    input #filter type="search" name="q" value=(self.filter) placeholder=(placeholder)
                        aria-label=(placeholder) autocomplete="off" data-key="/" data-key-help="Filter";
                    kbd { "/" }
                }
                input type="hidden" name="sort" value=(self.sort);
                (controls)
            }
        }
    }

    /// The heading of a column, as a link that sorts by it.
    pub(crate) fn heading(&self, label: &str, sort: &str) -> Html {
        html! { a.sort.current[sort == self.sort] href=(self.href(sort, "")) { (label) } }
    }

    pub(crate) fn pages(&self, paging: Paging) -> Html {
        paging.links(|page| self.href(self.sort, &page.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_page_number_gives_existing_rows() {
        let range = |page, rows| Paging::new(page, rows).range();
        assert_eq!(range(None, 0), 0..0);
        assert_eq!(range(Some(0), 250), 0..100);
        assert_eq!(range(Some(2), 200), 100..200);
        assert_eq!(range(Some(usize::MAX), 250), 200..250);
    }
}
