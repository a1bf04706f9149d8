//! A table that is declared column by column, so that a heading stands beside its cells.
//!
//! A table whose rows or cells have attributes of their own is written as markup instead.

use maud::{Html, Output, ToHtml, html};

/// The classes that align, widen or hide a whole column. Other classes apply only to its cells.
const COLUMN_CLASSES: [&str; 4] = ["grow", "num", "spare", "wide"];

pub(crate) struct ColumnTable<Row> {
    id: &'static str,
    headings: Vec<Html>,
    /// Each row with its cells so far.
    rows: Vec<(Row, Vec<Html>)>,
}

impl<Row: Copy> ColumnTable<Row> {
    pub(crate) fn new(id: &'static str, rows: impl IntoIterator<Item = Row>) -> Self {
        let rows = rows.into_iter().map(|row| (row, Vec::new())).collect();
        Self { id, headings: Vec::new(), rows }
    }

    /// Adds a column. Spaces separate its `classes`. The heading may be empty.
    pub(crate) fn column<Content: ToHtml>(
        mut self,
        heading: impl ToHtml,
        classes: &str,
        content: impl Fn(Row) -> Content,
    ) -> Self {
        self.headings.push(heading_cell(&heading, classes));
        for (row, cells) in &mut self.rows {
            cells.push(cell(&content(*row), classes));
        }
        self
    }
}

impl<Row> ToHtml for ColumnTable<Row> {
    fn append_html_to(&self, output: &mut Output) {
        output.push(html! {
            div.scroll { table id=(self.id) {
                thead { tr { @for heading in &self.headings { (heading) } } }
                tbody { @for (_, cells) in &self.rows { tr { @for cell in cells { (cell) } } } }
            } }
        });
    }
}

fn heading_cell(heading: &dyn ToHtml, classes: &str) -> Html {
    let shared: Vec<_> =
        classes.split(' ').filter(|class| COLUMN_CLASSES.contains(class)).collect();
    let classes = shared.join(" ");
    let heading = heading.to_html();
    // A screen reader would announce an empty `th` as a heading.
    if heading.clone().into_string().is_empty() {
        return cell(&heading, &classes);
    }
    html! { th class=[attribute(&classes)] { (heading) } }
}

fn cell(content: &dyn ToHtml, classes: &str) -> Html {
    html! { td class=[attribute(classes)] { (content.to_html()) } }
}

fn attribute(classes: &str) -> Option<&str> {
    (!classes.is_empty()).then_some(classes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headings_share_the_layout_of_their_escaped_cells() {
        let table = ColumnTable::new("users", [("<a>", 1), ("b", 2)])
            .column("User", "mono", |(name, _)| name)
            .column("ACLs", "num dim wide", |(_, count)| count)
            .column("", "spare", |_| "");
        let expected = [
            r#"<div class="scroll"><table id="users"><thead>"#,
            r#"<tr><th>User</th><th class="num wide">ACLs</th><td class="spare"></td></tr>"#,
            "</thead><tbody>",
            r#"<tr><td class="mono">&lt;a&gt;</td><td class="num dim wide">1</td>"#,
            r#"<td class="spare"></td></tr>"#,
            r#"<tr><td class="mono">b</td><td class="num dim wide">2</td>"#,
            r#"<td class="spare"></td></tr>"#,
            "</tbody></table></div>",
        ];
        assert_eq!(table.to_html().into_string(), expected.concat());
    }
}
