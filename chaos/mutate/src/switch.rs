//! Switches one mutant on at run time. Only the scratch copy of `ottla-core` has this module.
//!
//! `OTTLA_MUTANT` is a mutant's number, or `all` to change nothing and only note which mutants would. The file in
//! `OTTLA_MUTANT_LOG` gets a line `NUMBER COUNT` when a mutant has changed 1, 2, 4, 8... decisions, so a crash loses little.

use std::{
    cmp::Ordering,
    fs::File,
    io::Write,
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
};

/// The limit of mutants' numbers.
pub const MUTANTS_MAX: usize = 1 << 17;
const NONE: usize = usize::MAX;
const ALL: usize = usize::MAX - 1;

static SELECTED: LazyLock<usize> = LazyLock::new(|| match std::env::var("OTTLA_MUTANT").as_deref() {
    Err(_) => NONE,
    Ok("all") => ALL,
    Ok(number) => number.parse().expect("OTTLA_MUTANT is a number or `all`"),
});
static CHANGES: [AtomicU32; MUTANTS_MAX] = [const { AtomicU32::new(0) }; MUTANTS_MAX];

/// Whether the mutant is on. Call it only where that changes a decision.
#[inline(always)]
pub fn acts(mutant: usize) -> bool {
    let selected = *SELECTED;
    if selected == mutant || selected == ALL && CHANGES[mutant].load(Relaxed) == 0 {
        count(mutant);
    }
    selected == mutant
}

#[cold]
fn count(mutant: usize) {
    let changes = CHANGES[mutant].fetch_add(1, Relaxed).wrapping_add(1);
    if changes.is_power_of_two()
        && let Some(path) = std::env::var_os("OTTLA_MUTANT_LOG")
    {
        let log = File::options().append(true).create(true).open(path);
        log.and_then(|mut log| log.write_all(format!("{mutant} {changes}\n").as_bytes()))
            .expect("OTTLA_MUTANT_LOG can be written");
    }
}

/// The mutant `first` makes a condition false, and the next one makes it true.
#[inline(always)]
pub fn condition(first: usize, value: bool) -> bool {
    value != acts(first + usize::from(!value))
}

/// The mutant gives the opposite result for equal values.
#[inline(always)]
pub fn compare<T: PartialOrd + ?Sized>(
    mutant: usize,
    holds: fn(Ordering) -> bool,
    left: &T,
    right: &T,
) -> bool {
    let order = left.partial_cmp(right);
    order.is_some_and(holds) != (order == Some(Ordering::Equal) && acts(mutant))
}

/// The operand of `?` in a statement.
pub trait Checked {
    /// The same without the value.
    type Unit;

    /// The mutant ignores a failure.
    fn check(mutant: usize, outcome: Self) -> Self::Unit;
}

impl<T, E> Checked for Result<T, E> {
    type Unit = Result<(), E>;

    #[inline(always)]
    fn check(mutant: usize, outcome: Self) -> Result<(), E> {
        match outcome {
            Err(error) if !acts(mutant) => Err(error),
            _ => Ok(()),
        }
    }
}

impl<T> Checked for Option<T> {
    type Unit = Option<()>;

    #[inline(always)]
    fn check(mutant: usize, outcome: Self) -> Option<()> {
        (outcome.is_some() || acts(mutant)).then_some(())
    }
}
