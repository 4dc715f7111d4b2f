//! Parses `--from` and `--until`.

use ottla_admin::reading::{Bounds, Start};
use ottla_client::consumer::Position;
use ottla_input::time;

use super::ConsumeArguments;

fn position(text: &str, now_ms: i64) -> Result<Position, String> {
    Ok(match (text, text.parse()) {
        ("beginning" | "earliest", _) => Position::Earliest,
        ("latest" | "end", _) => Position::Latest,
        (_, Ok(offset @ 0..)) => Position::Offset(offset),
        _ if text.starts_with(char::is_alphabetic) && text != "now" => {
            return Err("give beginning, latest, an offset, a date, or a time such as -1h".into());
        }
        _ => Position::Timestamp(time::parse_argument(text.strip_prefix('@').unwrap_or(text), now_ms)?),
    })
}

pub(super) fn parse(arguments: &ConsumeArguments, now_ms: i64) -> Result<Bounds, String> {
    let read = |flag, text: &str| position(text, now_ms).map_err(|why| format!("{flag} {text}: {why}"));
    let from = match arguments.from.strip_prefix('-').and_then(|count| count.parse().ok()) {
        Some(count) => Start::Last(count),
        None => Start::At(read("--from", &arguments.from)?),
    };
    let until = read("--until", arguments.until.as_deref().unwrap_or("end"))?;
    Ok(Bounds { from, until, is_committed: !arguments.read_uncommitted })
}
