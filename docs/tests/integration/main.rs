//! The manual agrees with the code, and the code follows the house rules.

mod settings;
mod tidy;
