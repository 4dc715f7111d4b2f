//! Records on their way to a partition, and what becomes of them.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;

use super::{failures::Failures, placing::Handed};
use crate::ClientError;

/// A record to send.
///
/// ```
/// use ottla_client::producer::ProducerRecord;
///
/// // Set an explicit timestamp and a header.
/// let timestamp = Some(1_767_225_600_000);
/// let headers = vec![("unit".into(), Some("celsius".into()))];
/// let reading = ProducerRecord { timestamp, headers, ..ProducerRecord::new("temperatures", "20.1") };
/// assert_eq!(reading.value.unwrap(), "20.1");
/// ```
#[derive(Clone, Debug, Default)]
pub struct ProducerRecord {
    /// The topic.
    pub topic: String,
    /// The partition, or `None` to let the partitioner choose.
    pub partition: Option<i32>,
    /// The timestamp in milliseconds since the Unix epoch, or `None` for the current time.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Option<Bytes>,
    /// The value, or `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The headers.
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

impl ProducerRecord {
    /// Creates a record without a key. The producer stamps it with the current time.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // Without a key, the record may go to any partition.
    /// let view = ProducerRecord::new("page-views", "/flights");
    /// assert_eq!((view.key, view.partition), (None, None));
    /// ```
    pub fn new(topic: &str, value: impl Into<Bytes>) -> ProducerRecord {
        ProducerRecord { topic: topic.to_owned(), value: Some(value.into()), ..ProducerRecord::default() }
    }

    /// Sets the key. Records with the same key go to the same partition, which preserves their order.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // Consumers see the order before its cancellation.
    /// let placed = ProducerRecord::new("orders", "placed").with_key("order-12");
    /// let cancelled = ProducerRecord::new("orders", "cancelled").with_key("order-12");
    /// assert_eq!(placed.key, cancelled.key);
    /// ```
    #[must_use]
    pub fn with_key(self, key: impl Into<Bytes>) -> ProducerRecord {
        ProducerRecord { key: Some(key.into()), ..self }
    }

    /// Creates a tombstone: a record with a null value, which deletes its key from a compacted topic.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // Delete a customer.
    /// let closed = ProducerRecord::tombstone("customers", "ada");
    /// assert_eq!(closed.value, None);
    /// ```
    pub fn tombstone(topic: &str, key: impl Into<Bytes>) -> ProducerRecord {
        ProducerRecord { topic: topic.to_owned(), key: Some(key.into()), ..ProducerRecord::default() }
    }

    /// Adds a header.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // Attach a request id for tracing.
    /// let order = ProducerRecord::new("orders", "2 books").with_header("request", "a41f");
    /// assert_eq!(order.headers.len(), 1);
    /// ```
    #[must_use]
    pub fn with_header(mut self, name: impl Into<Bytes>, value: impl Into<Bytes>) -> ProducerRecord {
        self.headers.push((name.into(), Some(value.into())));
        self
    }

    /// Sets the timestamp, in milliseconds since the Unix epoch.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // Use the time of the measurement rather than the time of sending.
    /// let reading = ProducerRecord::new("temperatures", "20.1").with_timestamp(1_767_225_600_000);
    /// assert_eq!(reading.timestamp, Some(1_767_225_600_000));
    /// ```
    #[must_use]
    pub fn with_timestamp(self, ms: i64) -> ProducerRecord {
        ProducerRecord { timestamp: Some(ms), ..self }
    }
}

/// The partition and offset of a delivered record.
///
/// ```no_run
/// # use ottla_client::{ClientError, consumer::Consumer, producer::{Producer, ProducerRecord}};
/// # async fn order(producer: &Producer, view: &Consumer) -> Result<bool, ClientError> {
/// let order = producer.deliver(ProducerRecord::new("orders", "2 books")).await?;
/// // Check whether a consumer has already read the new record.
/// let next = view.position("orders", order.partition);
/// let is_listed = next.is_some_and(|next| order.offset < next);
/// # Ok(is_listed)
/// # }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The partition.
    pub partition: i32,
    /// The offset, or -1 with `acks=0`.
    pub offset: i64,
}

/// A future that resolves when a record is acknowledged or fails. Dropping it does not cancel the send.
///
/// ```no_run
/// # use ottla_client::{ClientError, producer::{Producer, ProducerRecord}};
/// # async fn upload(producer: &Producer, readings: Vec<String>) -> Result<(), ClientError> {
/// let mut receipts = Vec::new();
/// for reading in readings {
///     receipts.push(producer.post(ProducerRecord::new("temperatures", reading)).await);
/// }
/// // Wait for all acknowledgements.
/// for receipt in receipts {
///     receipt.await?;
/// }
/// # Ok(())
/// # }
/// ```
#[must_use = "it says whether the record was stored"]
pub struct Receipt(
    pub(super) Result<Handed, ClientError>,
    /// Where a record without a ticket is counted if it fails.
    pub(super) Option<Arc<Failures>>,
);

impl Receipt {
    /// Of a record that was not taken.
    pub(crate) fn failed(why: ClientError) -> Receipt {
        Receipt(Err(why), None)
    }

    /// Returns the error if the record was rejected immediately, because it is too large or the producer is closed.
    ///
    /// ```no_run
    /// # use ottla_client::producer::{Producer, ProducerRecord};
    /// # async fn upload(producer: &Producer, photo: Vec<u8>) {
    /// // Detect an oversized record without waiting for the broker.
    /// if let Some(why) = producer.post(ProducerRecord::new("photos", photo)).await.refusal() {
    ///     println!("Please choose a smaller photo: {why}");
    /// }
    /// # }
    /// ```
    pub fn refusal(&self) -> Option<ClientError> {
        self.0.as_ref().err().cloned()
    }
}

impl Future for Receipt {
    type Output = Result<Delivery, ClientError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Receipt(handed, failures) = self.get_mut();
        let polled = match handed {
            Ok(Handed::Placed(ticket)) => ticket.poll(cx),
            Ok(Handed::Later(report)) => {
                Pin::new(report).poll(cx).map(|told| told.unwrap_or(Err(ClientError::Disconnected)))
            }
            Err(e) => Poll::Ready(Err(e.clone())),
        };
        if let Poll::Ready(Err(_)) = polled
            && let Some(failures) = failures.take()
        {
            failures.remove_one();
        }
        polled
    }
}
