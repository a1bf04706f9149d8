//! Finds code that is too dense to read at once: packed statements, and wide comments.

use syn::visit::{self, Visit};
use syn::{Expr, ExprAssign, Local, Pat, Signature};

use crate::source::Source;

/// The width of the code in `rustfmt.toml`. Stable rustfmt does not wrap comments.
const COLUMNS_MAX: usize = 100;

/// Finds statements that build a tuple only to take it apart, such as `let (a, b) = (x, y);`.
///
/// A `let` with an `else` may do so, because it tests several values for one exit.
pub(crate) fn packed_statements(files: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    // Parsing is slow, and few files assign anything that begins with a parenthesis.
    let assigns_tuple =
        |file: &&Source| file.text.split(") =").any(|rest| rest.trim_start().starts_with('('));
    for file in files.iter().filter(assigns_tuple) {
        let mut search = PackedStatements::default();
        search.visit_file(&syn::parse_file(&file.text).expect(&file.path));
        complaints.extend(search.found_in.iter().map(|function| {
            let path = &file.path;
            format!("{path}: `{function}` sets several values at once; write a statement for each")
        }));
    }
    complaints
}

#[derive(Default)]
struct PackedStatements {
    /// The function that began last.
    function: String,
    found_in: Vec<String>,
}

impl Visit<'_> for PackedStatements {
    fn visit_signature(&mut self, signature: &Signature) {
        self.function = signature.ident.to_string();
    }

    fn visit_local(&mut self, local: &Local) {
        let pattern = match &local.pat {
            Pat::Type(typed) => &*typed.pat,
            untyped => untyped,
        };
        if let Some(init) = &local.init
            && init.diverge.is_none()
            && matches!((pattern, &*init.expr), (Pat::Tuple(_), Expr::Tuple(_)))
        {
            self.found_in.push(self.function.clone());
        }
        visit::visit_local(self, local);
    }

    fn visit_expr_assign(&mut self, assignment: &ExprAssign) {
        if matches!((&*assignment.left, &*assignment.right), (Expr::Tuple(_), Expr::Tuple(_))) {
            self.found_in.push(self.function.clone());
        }
        visit::visit_expr_assign(self, assignment);
    }
}

/// Finds lines of comments that are wider than the code, and that can be wrapped.
pub(crate) fn wide_comments(files: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        for (number, line) in (1..).zip(file.text.lines()) {
            let Some(comment) = line.trim_start().strip_prefix("//") else { continue };
            let text = comment.trim_start_matches(['/', '!', ' ']);
            if line.chars().count() > COLUMNS_MAX && can_be_wrapped(text) {
                let path = &file.path;
                complaints.push(format!("{path}:{number}: wrap at column {COLUMNS_MAX}"));
            }
        }
    }
    complaints
}

/// Markdown needs the row of a table, and the target of a link, on one line.
fn can_be_wrapped(text: &str) -> bool {
    let is_row = text.starts_with('|');
    let is_link_target = text.starts_with('[') && text.contains("]: ");
    text.contains(' ') && !is_row && !is_link_target
}

#[test]
fn packed_statement_is_found() {
    let count = |statement: &str| {
        let code = format!("fn example() {{ {statement} }}");
        packed_statements(&[Source::sample("client/src/a.rs", &code)]).len()
    };
    assert_eq!(count("let (a, mut b) = (x, y);"), 1);
    assert_eq!(count("let (a, b): (u8, u8) =\n(x, y);"), 1);
    assert_eq!(count("let set = || (self.a, self.b) = (x, y);"), 1);
    assert_eq!(count("let (sender, receiver) = channel();"), 0);
    assert_eq!(count("let (Some(a), Some(b)) = (x, y) else { return };"), 0);
}

#[test]
fn wide_comment_is_found() {
    let count = |start: &str, columns: usize| {
        let line = format!("{start:é<columns$}");
        wide_comments(&[Source::sample("client/src/a.rs", &line)]).len()
    };
    assert_eq!(count("    /// Two words", 100), 0);
    assert_eq!(count("    /// Two words", 101), 1);
    assert_eq!(count("// Two words", 101), 1);
    assert_eq!(count("//! | a row", 101), 0);
    assert_eq!(count("//! [link]: target", 101), 0);
}
