//! Instantiates the outlined futures for `TokioEnv`, so that other crates find them compiled.

use crate::{
    Client, ClientError,
    consumer::Consumer,
    group::GroupConsumer,
    outlined::Boxed,
    producer::{Producer, ProducerRecord},
    transaction::TransactionalProducer,
};

/// Never called. It reaches the outlined futures for `TokioEnv`, so that this crate has them.
pub fn compile_for_tokio<'a>(
    client: &'a Client,
    (consumer, member): (&'a mut Consumer, &'a mut GroupConsumer),
    (producer, transactional): (&'a Producer, &'a mut TransactionalProducer),
) -> Boxed<'a, Result<(), ClientError>> {
    Box::pin(async move {
        client.describe_topics(None).await?;
        client.describe_group("").await?;
        client.list_groups().await?;
        client.list_offsets(&[], 0).await?;
        client.alter_topic_configs("", &[]).await?;
        consumer.poll().await?;
        member.poll().await?;
        producer.deliver(ProducerRecord::new("", "")).await?;
        transactional.commit().await.ok();
        Ok(())
    })
}
