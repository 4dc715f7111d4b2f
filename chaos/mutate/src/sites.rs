//! Finds the decisions in a source file, and rewrites it so that each can be switched wrong. Line numbers stay the same.

use std::ops::Range;

use syn::{
    Attribute, BinOp, Block, Expr, ExprBinary, ExprIf, Stmt, UnOp,
    spanned::Spanned,
    visit::{self, Visit},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A condition, a comparison or an operand of `&&` or `||`.
    Condition,
    /// `<`, `<=`, `>` or `>=`.
    Boundary,
    /// The `let` of an `if`.
    Pattern,
    /// A statement that ends with `?`.
    Check,
}

impl Kind {
    /// What each of its mutants does.
    pub(crate) fn effects(self) -> &'static [&'static str] {
        match self {
            Kind::Condition => &["is false", "is true"],
            Kind::Boundary => &["is wrong for equal values"],
            Kind::Pattern => &["never matches"],
            Kind::Check => &["ignores a failure"],
        }
    }
}

/// A decision.
pub(crate) struct Site {
    pub(crate) kind: Kind,
    /// The number of its first mutant.
    pub(crate) first: usize,
    pub(crate) line: usize,
    /// Its source, on one line.
    pub(crate) text: String,
}

/// Replaces bytes of the source, or inserts text if there are none.
struct Edit {
    bytes: Range<usize>,
    text: String,
}

/// A source file with its decisions.
pub(crate) struct Source {
    text: String,
    /// The path of the module `switch` in this file's crate.
    switch: &'static str,
    next_mutant: usize,
    pub(crate) sites: Vec<Site>,
    /// At the same position, they are in the order in which they nest.
    edits: Vec<Edit>,
}

impl Source {
    /// Numbers the file's mutants from `first` on.
    pub(crate) fn parse(text: String, switch: &'static str, first: usize) -> syn::Result<Source> {
        let file = syn::parse_file(&text)?;
        let mut source = Source { text, switch, next_mutant: first, sites: Vec::new(), edits: Vec::new() };
        source.visit_file(&file);
        source.edits.sort_by_key(|edit| edit.bytes.start);
        Ok(source)
    }

    pub(crate) fn rewrite(&self) -> String {
        let (mut rewritten, mut copied) = (String::new(), 0);
        for edit in &self.edits {
            rewritten += &self.text[copied..edit.bytes.start];
            rewritten += &edit.text;
            copied = edit.bytes.end;
        }
        rewritten + &self.text[copied..]
    }

    /// Returns the number of its first mutant.
    fn add_site(&mut self, kind: Kind, node: &impl Spanned) -> usize {
        let (span, first) = (node.span(), self.next_mutant);
        let text = Vec::from_iter(self.text[span.byte_range()].split_whitespace()).join(" ");
        self.sites.push(Site { kind, first, line: span.start().line, text });
        self.next_mutant += kind.effects().len();
        first
    }

    fn insert(&mut self, at: usize, text: impl Into<String>) {
        self.edits.push(Edit { bytes: at..at, text: text.into() });
    }

    /// Visits an expression whose type is `bool`.
    fn condition(&mut self, expr: &Expr) {
        match expr {
            Expr::Paren(inner) => self.condition(&inner.expr),
            Expr::Unary(not) if matches!(not.op, UnOp::Not(_)) && matches!(*not.expr, Expr::Paren(_)) => {
                self.condition(&not.expr)
            }
            Expr::Binary(ExprBinary { left, op: BinOp::And(_) | BinOp::Or(_), right, .. }) => {
                self.condition(left);
                self.condition(right);
            }
            Expr::Let(test) => {
                self.visit_expr(&test.expr);
                // A match that moves out of a variable must stay the last test.
                if !matches!(*test.expr, Expr::Path(_) | Expr::Field(_) | Expr::Tuple(_)) {
                    let mutant = self.add_site(Kind::Pattern, expr);
                    self.insert(
                        expr.span().byte_range().end,
                        format!(" && !{}::acts({mutant})", self.switch),
                    );
                }
            }
            _ if self.text[expr.span().byte_range()].contains("is_planted") => {}
            _ => {
                let (mutant, bytes) = (self.add_site(Kind::Condition, expr), expr.span().byte_range());
                self.insert(bytes.start, format!("{}::condition({mutant}, ", self.switch));
                match expr {
                    Expr::Binary(comparison) => self.comparison(comparison),
                    _ => self.visit_expr(expr),
                }
                self.insert(bytes.end, ")");
            }
        }
    }

    fn comparison(&mut self, binary: &ExprBinary) {
        let holds = match binary.op {
            BinOp::Lt(_) => "is_lt",
            BinOp::Le(_) => "is_le",
            BinOp::Gt(_) => "is_gt",
            BinOp::Ge(_) => "is_ge",
            _ => return visit::visit_expr_binary(self, binary),
        };
        // Most numbers are unsigned, so a mutant of this condition does the same.
        if [&binary.left, &binary.right].iter().any(|side| &self.text[side.span().byte_range()] == "0") {
            return visit::visit_expr_binary(self, binary);
        }
        let (mutant, bytes) = (self.add_site(Kind::Boundary, binary), binary.span().byte_range());
        self.insert(
            bytes.start,
            format!("{}::compare({mutant}, std::cmp::Ordering::{holds}, &(", self.switch),
        );
        self.visit_expr(&binary.left);
        self.edits.push(Edit { bytes: binary.op.span().byte_range(), text: "), &(".into() });
        self.visit_expr(&binary.right);
        self.insert(bytes.end, "))");
    }

    /// Whether a block only logs, or counts a coverage probe.
    fn only_reports(&self, block: &Block) -> bool {
        let reports = |statement: &Stmt| {
            let text = &self.text[statement.span().byte_range()];
            let text = text.strip_prefix("tracing::").unwrap_or(text);
            ["trace!", "debug!", "info!", "warn!", "error!", "reached("]
                .iter()
                .any(|call| text.starts_with(call))
        };
        !block.stmts.is_empty() && block.stmts.iter().all(reports)
    }

    fn is_for_tests(&self, attributes: &[Attribute]) -> bool {
        attributes.iter().any(|attribute| &self.text[attribute.span().byte_range()] == "#[cfg(test)]")
    }

    /// A constant function cannot call the switch, and `fmt` only words messages.
    fn is_mutable(&self, attributes: &[Attribute], signature: &syn::Signature) -> bool {
        !self.is_for_tests(attributes) && signature.constness.is_none() && signature.ident != "fmt"
    }
}

impl Visit<'_> for Source {
    fn visit_expr(&mut self, expr: &Expr) {
        use BinOp::*;
        match expr {
            Expr::Binary(ExprBinary {
                op: And(_) | Or(_) | Eq(_) | Ne(_) | Lt(_) | Le(_) | Gt(_) | Ge(_),
                ..
            }) => self.condition(expr),
            Expr::If(ExprIf { then_branch, else_branch: None, .. }) if self.only_reports(then_branch) => {}
            Expr::If(ExprIf { cond, then_branch, else_branch, .. }) => {
                self.condition(cond);
                self.visit_block(then_branch);
                else_branch.iter().for_each(|(_, branch)| self.visit_expr(branch));
            }
            Expr::While(repeated) => {
                self.condition(&repeated.cond);
                self.visit_block(&repeated.body);
            }
            Expr::Const(_) => {}
            _ => visit::visit_expr(self, expr),
        }
    }

    fn visit_pat_guard(&mut self, pattern: &syn::PatGuard) {
        self.condition(&pattern.guard);
    }

    fn visit_stmt(&mut self, statement: &Stmt) {
        let Stmt::Expr(expr @ Expr::Try(checked), Some(_)) = statement else {
            return visit::visit_stmt(self, statement);
        };
        let (mutant, bytes) = (self.add_site(Kind::Check, expr), checked.expr.span().byte_range());
        self.insert(bytes.start, format!("{}::Checked::check({mutant}, ", self.switch));
        self.visit_expr(&checked.expr);
        self.insert(bytes.end, ")");
    }

    fn visit_item(&mut self, item: &syn::Item) {
        let is_mutable = match item {
            syn::Item::Fn(function) => self.is_mutable(&function.attrs, &function.sig),
            syn::Item::Impl(block) => !self.is_for_tests(&block.attrs),
            syn::Item::Mod(module) => !self.is_for_tests(&module.attrs),
            syn::Item::Trait(_) => true,
            _ => false,
        };
        if is_mutable {
            visit::visit_item(self, item);
        }
    }

    fn visit_impl_item(&mut self, item: &syn::ImplItem) {
        if matches!(item, syn::ImplItem::Fn(method) if self.is_mutable(&method.attrs, &method.sig)) {
            visit::visit_impl_item(self, item);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(body: &str) -> String {
        let text = Source::parse(format!("fn f() {{ {body} }}"), "S", 10).unwrap().rewrite();
        syn::parse_file(&text).unwrap();
        text["fn f() { ".len()..text.len() - " }".len()].to_owned()
    }

    #[test]
    fn each_kind_of_decision_gets_its_own_mutants() {
        for (body, expected) in [
            ("if a && !b { return }", "if S::condition(10, a) && S::condition(12, !b) { return }"),
            ("x = é <= b", "x = S::condition(10, S::compare(12, std::cmp::Ordering::is_le, &(é ), &( b)))"),
            ("if let Some(a) = g() {}", "if let Some(a) = g() && !S::acts(10) {}"),
            ("match a { 1 if b => {} }", "match a { 1 if S::condition(10, b) => {} }"),
            ("g(a == b)?;", "S::Checked::check(10, g(S::condition(11, a == b)))?;"),
        ] {
            assert_eq!(rewritten(body), expected);
        }
    }

    #[test]
    fn constants_tests_and_logging_stay_as_they_are() {
        for body in [
            "const A: bool = 1 < 2;",
            "const fn g() -> bool { 1 < 2 }",
            "#[cfg(test)] mod tests { fn g() { h()?; } }",
            "if a < b { tracing::warn!(\"late\"); }",
            "if let Some(a) = moved { return a }",
        ] {
            assert_eq!(rewritten(body), body);
        }
    }
}
