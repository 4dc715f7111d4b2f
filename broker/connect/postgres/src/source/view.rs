//! Which transactions a query has seen.
//!
//! A commit is in the log, and so in the stream, a moment before other sessions see it. With synchronous replication that moment
//! can be long.

use ottla_connect::{Error, Result};

/// The expression for a query's view.
pub(super) const VIEW: &str =
    "txid_current_snapshot()::text || CASE WHEN pg_is_in_recovery() THEN '?' ELSE '' END";
/// The expression for the position up to which the server can send its log.
pub(super) const LOG_END: &str = "(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0')::int8";

/// PostgreSQL's MVCC snapshot. The stream has only the low 32 bits of a transaction's id.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct View {
    first_unseen: u32,
    running: Vec<u32>,
    /// A standby does not list the running transactions. This is the oldest of them.
    uncertain_from: Option<u32>,
}

impl View {
    /// Reads `xmin:xmax:xip,...`, with a question mark from a standby.
    pub(super) fn parse(text: &str) -> Result<View> {
        let id = |text: &str| text.parse::<u64>().ok().map(|id| id as u32);
        let view = || {
            let (oldest, rest) = text.trim_end_matches('?').split_once(':')?;
            let (first_unseen, running) = rest.split_once(':')?;
            Some(View {
                uncertain_from: id(oldest).filter(|_| text.ends_with('?')),
                first_unseen: id(first_unseen)?,
                running: running.split_terminator(',').map(id).collect::<Option<_>>()?,
            })
        };
        view().ok_or_else(|| Error::task("PostgreSQL has sent an invalid snapshot"))
    }

    pub(super) fn surely_sees(&self, xid: u32) -> bool {
        self.sees(xid) && self.uncertain_from.is_none_or(|oldest| xid.wrapping_sub(oldest).cast_signed() < 0)
    }

    /// On a standby, this is right only for a transaction that the stream had sent before the query.
    pub(super) fn sees(&self, xid: u32) -> bool {
        xid.wrapping_sub(self.first_unseen).cast_signed() < 0 && !self.running.contains(&xid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_wrap_around() {
        let view = View::parse("4294967290:4294967301:4294967290,4294967299").unwrap();
        assert_eq!(
            [4_294_967_289, 4_294_967_290, 3, 4, 5].map(|xid| view.sees(xid)),
            [true, false, false, true, false]
        );
        let on_standby = View::parse("731:733:?").unwrap();
        assert_eq!([730, 731].map(|xid| on_standby.surely_sees(xid)), [true, false]);
    }
}
