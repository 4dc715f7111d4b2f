//! Exactly-once processing: each payment produces one receipt, even if the program crashes.
//!
//! The receipts and the consumer's offsets are committed in one transaction. After a crash, the next run resumes from
//! the last committed transaction.

use ottla_client::{
    Client,
    consumer::ConsumerRecord,
    group::{Commits, GroupConfig, GroupConsumer},
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};

/// Writes a receipt for each payment, and commits the receipts and the consumed offsets atomically.
async fn pay(
    receipts: &mut TransactionalProducer,
    reader: &GroupConsumer,
    payments: &[ConsumerRecord],
) -> Result<(), TransactionError> {
    for payment in payments {
        let text = String::from_utf8_lossy(payment.value.as_deref().unwrap_or_default());
        receipts.send(ProducerRecord::new("receipts", format!("paid: {text}"))).await?;
    }
    let read: Commits = payments.iter().map(ConsumerRecord::done).collect();
    receipts.send_offsets(&reader.membership(), &read).await?;
    receipts.commit().await
}

#[tokio::main]
async fn main() -> Result<(), TransactionError> {
    let client = Client::to(&std::env::var("OTTLA_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into()))?;
    let payments = Producer::create(client.clone(), ProducerConfig::default())?;
    for payment in ["Ada: 10", "Bob: 20", "Cyd: 30"] {
        payments.deliver(ProducerRecord::new("payments", payment)).await?;
    }

    // Each instance needs its own transactional id: a second producer with the same id fences the first.
    let mut receipts =
        TransactionalProducer::create(client.clone(), "cashier-1", ProducerConfig::default()).await?;
    // Disable auto-commit, which would commit the offsets of records consumed by an aborted transaction.
    let config = GroupConfig { auto_commit: None, ..GroupConfig::new("cashiers", &["payments"]) };
    let mut reader = GroupConsumer::with(client, config);
    let mut done = 0;
    while done < 3 {
        let batch = reader.poll().await?;
        if batch.is_empty() {
            continue;
        }
        receipts.begin()?;
        match pay(&mut receipts, &reader, &batch).await {
            Ok(()) => done += batch.len(),
            Err(TransactionError::Abort(why)) => {
                eprintln!("once more: {why}");
                receipts.abort().await?;
                reader.rewind();
            }
            Err(over) => return Err(over),
        }
    }
    println!("{done} payments have their receipts");
    reader.leave().await?;
    Ok(())
}
