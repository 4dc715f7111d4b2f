//! A stream of the environment, as `tokio-postgres` reads and writes it.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes, BytesMut};
use futures_util::{FutureExt, future::BoxFuture};
use ottla_base::env::{Chunk, OutQueue, Stream};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const READ_BYTES: usize = 16 << 10;

pub(crate) async fn send<S: Stream>(stream: &S, bytes: Bytes) -> io::Result<()> {
    let mut queue = OutQueue::default();
    queue.push(Chunk::Bytes(bytes));
    stream.send(&mut queue).await
}

pub(crate) struct Adapter<S> {
    stream: Arc<S>,
    arrived: BytesMut,
    receiving: Option<BoxFuture<'static, io::Result<BytesMut>>>,
    sending: Option<BoxFuture<'static, io::Result<()>>>,
}

impl<S> Adapter<S> {
    pub(crate) fn new(stream: S) -> Adapter<S> {
        Adapter { stream: Arc::new(stream), arrived: BytesMut::new(), receiving: None, sending: None }
    }
}

impl<S: Stream> AsyncRead for Adapter<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.arrived.is_empty() {
            let (stream, mut bytes) = (self.stream.clone(), std::mem::take(&mut self.arrived));
            let receive = async move {
                bytes.reserve(READ_BYTES);
                stream.recv(&mut bytes, READ_BYTES).await.map(|_| bytes)
            };
            let received = ready!(self.receiving.get_or_insert_with(|| receive.boxed()).poll_unpin(cx));
            self.receiving = None;
            self.arrived = received?;
        }
        let count = self.arrived.len().min(out.remaining());
        out.put_slice(&self.arrived[..count]);
        self.arrived.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl<S: Stream> AsyncWrite for Adapter<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.as_mut().poll_flush(cx))?;
        let (stream, copy) = (self.stream.clone(), Bytes::copy_from_slice(bytes));
        self.sending = Some(async move { send(&*stream, copy).await }.boxed());
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(sending) = &mut self.sending else { return Poll::Ready(Ok(())) };
        let sent = ready!(sending.poll_unpin(cx));
        self.sending = None;
        Poll::Ready(sent)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_flush(cx)
    }
}
