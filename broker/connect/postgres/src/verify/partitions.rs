//! Finds rows that a query of a partitioned copy shows, although the source has detached or dropped their partition.
//!
//! Each partition has its own topic, and is compared alone, so none of those comparisons would notice.

use ottla_connect::Result;
use tokio_postgres::types::Type;

use crate::{connection::Session, sink::Destination, source::Original};

/// The other leaves under the root of a copy, if both have the names that they have in the source.
const OTHER_LEAVES: &str = "
    SELECT leaf.oid::regclass::text, leaf.relname::text
    FROM pg_catalog.pg_class own JOIN pg_catalog.pg_class root ON root.oid = pg_catalog.pg_partition_root(own.oid),
        pg_catalog.pg_partition_tree(root.oid) AS tree JOIN pg_catalog.pg_class leaf ON leaf.oid = tree.relid
    WHERE own.oid = pg_catalog.to_regclass($1) AND own.relname = $2 AND root.relname = $3 AND tree.isleaf AND leaf.relname <> ALL ($4)";

/// A partition with rows that only the copy has.
pub(super) struct Surplus {
    /// Its name in a statement.
    pub(super) table: String,
    pub(super) rows: u64,
    /// The source has no such table any more. Otherwise the rows are right, and only their parent is wrong.
    pub(super) is_dropped: bool,
}

impl Surplus {
    pub(super) fn describe(&self) -> String {
        let remedy = match self.is_dropped {
            true => "dropped: drop it here too, or repair with --delete",
            false => "detached: detach it here too",
        };
        format!(
            "the copy has {} rows in the partition {}, which the source has {remedy}",
            self.rows, self.table
        )
    }
}

/// Returns nothing unless `table` stands for its partitioned table. `copy` is a session with the target.
pub(super) async fn surplus(
    copy: &Session,
    table: &Original,
    destination: &Destination,
) -> Result<Vec<Surplus>> {
    let Some(family) = table.family.as_ref().filter(|_| destination.identity.is_some()) else {
        return Ok(Vec::new());
    };
    let names = [
        (&destination.table as _, Type::TEXT),
        (&family.own as _, Type::TEXT),
        (&family.root as _, Type::TEXT),
        (&family.leaves as _, Type::TEXT_ARRAY),
    ];
    let mut found = Vec::new();
    for leaf in copy.query_typed(OTHER_LEAVES, &names).await? {
        let (table, name): (String, String) = (leaf.get(0), leaf.get(1));
        let rows = copy.number(&format!("SELECT count(*) FROM {table}")).await?;
        found.extend((rows > 0).then(|| Surplus {
            table,
            rows,
            is_dropped: !family.all_tables.contains(&name),
        }));
    }
    Ok(found)
}
