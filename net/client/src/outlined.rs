//! Compiles the client's large futures once, instead of in every crate that awaits them.
//!
//! Generic code is compiled again in each optimised crate that uses it, unless it is `#[inline(never)]` and a dependency has it
//! already. That attribute does not reach the body of an `async fn`, so such a body goes through [`outlined`].

use std::{future::Future, pin::Pin};

use crate::{
    Client, ClientError,
    consumer::Consumer,
    group::GroupConsumer,
    producer::{Producer, ProducerRecord},
    transaction::TransactionalProducer,
};

type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Hides a future's code and its drop code behind a vtable. This allocates, so it is for requests and not for records.
#[inline(never)]
pub(crate) fn outlined<'a, T>(future: impl Future<Output = T> + Send + 'a) -> Boxed<'a, T> {
    Box::pin(future)
}

/// Never called. It reaches the outlined futures for `TokioEnv`, so that this crate has them.
#[doc(hidden)]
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
