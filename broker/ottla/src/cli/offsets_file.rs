//! A CSV file of offsets for `ottla group reset-offsets`: topic, partition and offset, with or without a header.

use std::fs::File;

use ottla_client::group_admin::Offsets;
use ottla_input::{Error, Format, Options, Record, Sink};

struct Rows(Offsets);

impl Sink for Rows {
    fn record(&mut self, Record { line, value, .. }: Record<'_>) -> Result<(), Error> {
        let row = String::from_utf8_lossy(value.unwrap_or_default());
        let wrong = || Error(format!("line {line}: expected topic,partition,offset"));
        let [topic, partition, offset] = row.split(',').map(str::trim).collect::<Vec<_>>()[..] else {
            return Err(wrong());
        };
        match (partition.parse(), offset.parse()) {
            (Ok(partition), Ok(offset @ 0..)) => match self.0.insert((topic.to_owned(), partition), offset) {
                Some(_) => Err(Error(format!("line {line}: {topic}-{partition} is listed twice"))),
                None => Ok(()),
            },
            _ if self.0.is_empty() && partition.eq_ignore_ascii_case("partition") => Ok(()),
            _ => Err(wrong()),
        }
    }

    fn note(&mut self, text: String) {
        super::terminal::note(text);
    }
}

pub(super) fn read(path: &str) -> Result<Offsets, Error> {
    let (mut options, mut rows) = (Options::default(), Rows(Offsets::new()));
    (options.format, options.no_header) = (Some(Format::Csv), true);
    ottla_input::read(&mut File::open(path)?, path, &options, &mut rows)?;
    if rows.0.is_empty() { Err(Error("the file has no offsets".into())) } else { Ok(rows.0) }
}
