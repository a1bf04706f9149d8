//! Keeps planted defects out of the product's conditions, so that a reader can skip them.

use syn::visit::{self, Visit};
use syn::{Expr, ExprPath, Macro, Signature, Stmt};

use crate::source::Source;

/// Finds each `planted(…)` that is not the whole condition of an `if` statement without `else`.
pub(crate) fn misplaced(files: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| !file.is_test() && file.text.contains("planted(")) {
        let mut uses = Uses::default();
        uses.visit_file(&syn::parse_file(file.shipped()).expect("the code compiles"));
        complaints.extend(uses.misplaced.iter().map(|function| {
            let path = &file.path;
            format!("{path}: in {function}, write the defect as `if planted(…) {{ … }}`, alone")
        }));
    }
    complaints
}

#[derive(Default)]
struct Uses {
    function: String,
    /// The function of each misplaced use.
    misplaced: Vec<String>,
}

fn is_planted(path: &ExprPath) -> bool {
    path.path.segments.last().is_some_and(|last| last.ident == "planted")
}

impl Visit<'_> for Uses {
    fn visit_signature(&mut self, signature: &Signature) {
        self.function = signature.ident.to_string();
    }

    fn visit_stmt(&mut self, statement: &Stmt) {
        if let Stmt::Expr(Expr::If(block), _) = statement
            && block.else_branch.is_none()
            && let Expr::Call(call) = &*block.cond
            && matches!(&*call.func, Expr::Path(path) if is_planted(path))
        {
            return self.visit_block(&block.then_branch);
        }
        visit::visit_stmt(self, statement);
    }

    fn visit_expr_path(&mut self, path: &ExprPath) {
        self.misplaced.extend(is_planted(path).then(|| self.function.clone()));
    }

    fn visit_macro(&mut self, call: &Macro) {
        let hides_defect = call.tokens.to_string().contains("planted (");
        self.misplaced.extend(hides_defect.then(|| self.function.clone()));
    }
}

#[test]
fn defect_inside_an_expression_is_found() {
    let check =
        |code| misplaced(&[Source::sample("broker/src/a.rs", &format!("fn f() {{ {code} }}"))]);
    assert_eq!(check("if defects::planted(Defect::A) { return; }"), [""; 0]);
    for code in [
        "if a && planted(Defect::A) {}",
        "if !planted(Defect::A) {}",
        "if planted(Defect::A) {} else {}",
        "if a {} else if planted(Defect::A) {}",
        "let a = planted(Defect::A);",
        "assert!(a || planted(Defect::A));",
    ] {
        assert_eq!(check(code).len(), 1, "{code}");
    }
}
