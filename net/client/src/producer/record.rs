//! Records on their way to a partition, and what becomes of them.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use bytes::Bytes;
use tokio::sync::oneshot;

use super::{placing::Handed, reports::Ticket};
use crate::ClientError;

/// A record to send.
///
/// ```
/// use ottla_client::producer::ProducerRecord;
///
/// // A sensor was offline for a while: its reading keeps the time at which it was taken.
/// let timestamp = Some(1_767_225_600_000);
/// let headers = vec![("unit".into(), Some("celsius".into()))];
/// let reading = ProducerRecord { timestamp, headers, ..ProducerRecord::new("temperatures", "20.1") };
/// assert_eq!(reading.value.unwrap(), "20.1");
/// ```
#[derive(Clone, Debug, Default)]
pub struct ProducerRecord {
    /// The topic.
    pub topic: String,
    /// The partition; by the key if absent.
    pub partition: Option<i32>,
    /// Milliseconds since 1970; now if absent.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Option<Bytes>,
    /// The value.
    pub value: Option<Bytes>,
    /// The headers.
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

impl ProducerRecord {
    /// A record without a key, whose time is now.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // Page views are only counted: any partition will do.
    /// let view = ProducerRecord::new("page-views", "/flights");
    /// assert_eq!((view.key, view.partition), (None, None));
    /// ```
    pub fn new(topic: &str, value: impl Into<Bytes>) -> ProducerRecord {
        ProducerRecord { topic: topic.to_owned(), value: Some(value.into()), ..ProducerRecord::default() }
    }

    /// The same with a key: records of one key are stored in one partition, in their order.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // Both records are in one partition: readers see the order before its cancellation.
    /// let placed = ProducerRecord::new("orders", "placed").with_key("order-12");
    /// let cancelled = ProducerRecord::new("orders", "cancelled").with_key("order-12");
    /// assert_eq!(placed.key, cancelled.key);
    /// ```
    #[must_use]
    pub fn with_key(self, key: impl Into<Bytes>) -> ProducerRecord {
        ProducerRecord { key: Some(key.into()), ..self }
    }

    /// A record that says that nothing is known of a key any more: a compacted topic forgets what it had.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // The customer has closed her account.
    /// let closed = ProducerRecord::tombstone("customers", "ada");
    /// assert_eq!(closed.value, None);
    /// ```
    pub fn tombstone(topic: &str, key: impl Into<Bytes>) -> ProducerRecord {
        ProducerRecord { topic: topic.to_owned(), key: Some(key.into()), ..ProducerRecord::default() }
    }

    /// The same with one header more.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // Whoever looks for the cause of a wrong order finds the request that made it.
    /// let order = ProducerRecord::new("orders", "2 books").with_header("request", "a41f");
    /// assert_eq!(order.headers.len(), 1);
    /// ```
    #[must_use]
    pub fn with_header(mut self, name: impl Into<Bytes>, value: impl Into<Bytes>) -> ProducerRecord {
        self.headers.push((name.into(), Some(value.into())));
        self
    }

    /// The same with a time, in milliseconds since 1970.
    ///
    /// ```
    /// # use ottla_client::producer::ProducerRecord;
    /// // A sensor that was offline sends what it has measured this morning.
    /// let reading = ProducerRecord::new("temperatures", "20.1").with_timestamp(1_767_225_600_000);
    /// assert_eq!(reading.timestamp, Some(1_767_225_600_000));
    /// ```
    #[must_use]
    pub fn with_timestamp(self, ms: i64) -> ProducerRecord {
        ProducerRecord { timestamp: Some(ms), ..self }
    }
}

/// Where a record was stored.
///
/// ```no_run
/// # use ottla_client::{ClientError, consumer::Consumer, producer::{Producer, ProducerRecord}};
/// # async fn order(producer: &Producer, view: &Consumer) -> Result<bool, ClientError> {
/// let order = producer.deliver(ProducerRecord::new("orders", "2 books")).await?;
/// // A consumer makes the customer's list of orders, and may not have come to the new one yet.
/// let next = view.position("orders", order.partition);
/// let is_listed = next.is_some_and(|next| order.offset < next);
/// # Ok(is_listed)
/// # }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The partition.
    pub partition: i32,
    /// The offset, -1 where acks is 0.
    pub offset: i64,
}

/// Resolves when a record is stored or given up.
///
/// ```
/// async fn is_stored(report: ottla_client::producer::DeliveryReport) -> bool {
///     matches!(report.await, Ok(Ok(_)))
/// }
/// ```
pub type DeliveryReport = oneshot::Receiver<Result<Delivery, ClientError>>;

/// Resolves when a record is stored or given up; the record is sent whether somebody waits for it or not.
///
/// ```no_run
/// # use ottla_client::{ClientError, producer::{Producer, ProducerRecord}};
/// # async fn upload(producer: &Producer, readings: Vec<String>) -> Result<(), ClientError> {
/// let mut receipts = Vec::new();
/// for reading in readings {
///     receipts.push(producer.post(ProducerRecord::new("temperatures", reading)).await);
/// }
/// // The sensor may forget its readings once all are stored.
/// for receipt in receipts {
///     receipt.await?;
/// }
/// # Ok(())
/// # }
/// ```
#[must_use = "it says whether the record was stored"]
pub struct Receipt(pub(super) Result<Handed<Ticket>, ClientError>);

impl Receipt {
    /// Of a record that was not taken.
    pub(crate) fn failed(why: ClientError) -> Receipt {
        Receipt(Err(why))
    }

    /// Why the record was refused at once, if it was: it is too large, or the producer is closed.
    ///
    /// ```no_run
    /// # use ottla_client::producer::{Producer, ProducerRecord};
    /// # async fn upload(producer: &Producer, photo: Vec<u8>) {
    /// // The visitor does not wait for a broker, but hears of a photo that can never be sent.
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
        match &mut self.get_mut().0 {
            Ok(Handed::Placed(ticket)) => ticket.poll(cx),
            Ok(Handed::Later(report)) => {
                Pin::new(report).poll(cx).map(|told| told.unwrap_or(Err(ClientError::Disconnected)))
            }
            Err(e) => Poll::Ready(Err(e.clone())),
        }
    }
}
