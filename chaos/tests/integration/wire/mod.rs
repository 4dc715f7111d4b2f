//! Bytes that tests send to brokers and clients themselves.

use std::io;

use bytes::Bytes;
use ottla_core::env::{Chunk, OutQueue, Stream};

pub(crate) async fn send(stream: &impl Stream, bytes: impl Into<Bytes>) -> io::Result<()> {
    let mut queue = OutQueue::default();
    queue.push(Chunk::Bytes(bytes.into()));
    stream.send(&mut queue).await
}
