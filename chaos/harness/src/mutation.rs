//! A seeded mutation fuzzer for parsers, which runs inside ordinary tests. `FUZZ_ROUNDS` multiplies the number of inputs, and
//! `FUZZ_SEED` chooses others.

use std::panic::{AssertUnwindSafe, catch_unwind};

use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};

const SPECIAL: &[u8] = b"\0\x01\xff\n \"'\\/,;:=.$*-09[]{}()<>";

/// Derives inputs from a valid one.
pub struct Mutator(ChaCha8Rng);

fn variable(name: &str) -> u64 {
    std::env::var(name).map_or(1, |value| value.parse().unwrap_or_else(|_| panic!("{name} must be a number")))
}

impl Default for Mutator {
    fn default() -> Mutator {
        Mutator(ChaCha8Rng::seed_from_u64(variable("FUZZ_SEED")))
    }
}

impl Mutator {
    /// Calls `test` with about `count` inputs that differ from `valid`, and names the input if it panics.
    pub fn each(&mut self, valid: impl AsRef<[u8]>, count: u64, mut test: impl FnMut(&[u8])) {
        for _ in 0..count * variable("FUZZ_ROUNDS") {
            let mut input = valid.as_ref().to_vec();
            (0..=self.below(3)).for_each(|_| self.mutate(&mut input));
            assert!(
                input == valid.as_ref() || catch_unwind(AssertUnwindSafe(|| test(&input))).is_ok(),
                "the input was {}",
                input.escape_ascii()
            );
        }
    }

    /// The same for a parser that says whether it accepts. It must accept some inputs and refuse others, or the inputs have
    /// not reached its depths.
    pub fn parser(&mut self, valid: impl AsRef<[u8]>, count: u64, mut accepts: impl FnMut(&[u8]) -> bool) {
        let mut seen = [false; 2];
        assert!(accepts(valid.as_ref()), "{}", valid.as_ref().escape_ascii());
        self.each(&valid, count, |input| seen[usize::from(accepts(input))] = true);
        assert_eq!(seen, [true; 2], "{}", valid.as_ref().escape_ascii());
    }

    fn below(&mut self, bound: usize) -> usize {
        self.0.next_u64() as usize % bound
    }

    fn mutate(&mut self, input: &mut Vec<u8>) {
        let [at, from] = [(); 2].map(|()| self.below(input.len() + 1));
        let span = |start: usize, length: usize| start..input.len().min(start + length);
        let (replaced, new) = match self.below(12) {
            0 => (at..input.len(), Vec::new()),
            1..=2 => (span(at, 1 + self.below(16)), Vec::new()),
            3..=5 => (span(at, self.below(8)), input[span(from, 1 + self.below(24))].to_vec()),
            6..=8 => (span(at, self.below(2)), vec![SPECIAL[self.below(SPECIAL.len())]]),
            _ => (span(at, 1), vec![self.below(256) as u8]),
        };
        input.splice(replaced, new);
    }
}
