//! Looks at single records of a topic or its copy, whose offsets need not agree.

use ottla_base::{
    env::Env,
    record::{
        batch::{batches, records},
        retain::plain,
    },
};
use ottla_client::{
    Client, ClientError, Uuid,
    batches::{Place, Scan, Scanner},
};

const STEP_BYTES: i32 = 256 << 10;

pub(crate) struct Found {
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    /// The key and the value.
    pub(crate) content: [Option<Vec<u8>>; 2],
}

/// Returns the first record from an offset on.
pub(crate) async fn first<E: Env>(
    client: &Client<E>,
    place: &Place,
    from: i64,
) -> Result<Option<Found>, ClientError> {
    find(client, place, from..i64::MAX, None).await
}

/// Returns the first record among some offsets, or the first with the content of `wanted`.
pub(crate) async fn find<E: Env>(
    client: &Client<E>,
    place: &Place,
    offsets: std::ops::Range<i64>,
    wanted: Option<&Found>,
) -> Result<Option<Found>, ClientError> {
    let mut scanner = Scanner::new(client.clone(), place.clone(), Uuid::ZERO, STEP_BYTES);
    let wanted = wanted.map(|wanted| wanted.content.each_ref().map(Option::as_deref));
    let mut next = offsets.start;
    while next < offsets.end {
        let from = next;
        let chunk = scanner.read(from).await?;
        for (_, batch) in batches(&chunk.records) {
            next = batch.last_offset().0 + 1;
            let Some(bytes) = plain(&batch).ok().filter(|_| !batch.is_control()) else { continue };
            for record in records(&bytes) {
                let offset = batch.base_offset().0 + record.offset_delta;
                let content = [record.key, record.value];
                if offsets.contains(&offset)
                    && offset >= chunk.offsets.start
                    && wanted.is_none_or(|wanted| wanted == content)
                {
                    let timestamp = batch.base_timestamp().wrapping_add(record.timestamp_delta);
                    return Ok(Some(Found {
                        offset,
                        timestamp,
                        content: content.map(|part| part.map(Vec::from)),
                    }));
                }
            }
        }
        if next <= from {
            break;
        }
    }
    Ok(None)
}
