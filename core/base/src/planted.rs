//! Bugs that can be put back on purpose, so that a search for them can be shown to find them.

/// Puts a bug back, if a search is to find it. It stands behind the line that decides, which reads as if it could not be:
/// `planted!("name": variable = wrong)` gives a variable another value, `planted!("name", statement)` does something else.
#[macro_export]
macro_rules! planted {
    ($name:literal: $variable:ident = $wrong:expr) => {
        let $variable = if $crate::planted::is_planted($name) { $wrong } else { $variable };
    };
    ($name:literal, $($wrong:tt)+) => {
        if $crate::planted::is_planted($name) {
            $($wrong)+
        }
    };
}

/// Whether the bug of this name is put back. Always false, at no cost, in every build without the
/// feature `planted`, which only tests, benches, `cargo chaos mutants` and `--plant` have.
#[inline]
pub fn is_planted(name: &str) -> bool {
    #[cfg(feature = "planted")]
    fail::fail_point!(name, |_| true);
    let _ = name;
    false
}
