//! Work that is done exactly once: a payment becomes a receipt, and both count together, whenever the program ends.
//!
//! The receipts and how far the payments are read are one transaction. After a crash the next run begins where the last
//! transaction that was committed ends.

use ottla_client::{
    Client,
    consumer::ConsumerRecord,
    group::{Commits, GroupConfig, GroupConsumer},
    producer::{Producer, ProducerConfig, ProducerRecord},
    transaction::{TransactionError, TransactionalProducer},
};

/// Writes the receipts of payments, and commits them together with how far the payments are read.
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

    // Each instance of a program needs a name of its own: a second producer of this name ends the first one.
    let mut receipts =
        TransactionalProducer::create(client.clone(), "cashier-1", ProducerConfig::default()).await?;
    // Only transactions commit offsets: an automatic commit would cover what an aborted one has read.
    let config = GroupConfig { auto_commit: None, ..GroupConfig::new("cashiers", &["payments"]) };
    let mut reader = GroupConsumer::with(client, config);
    reader.read_committed();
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
