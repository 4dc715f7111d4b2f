//! The CPU cost of producing and fetching over TLS 1.3 with AES-256-GCM, which Java's and OpenSSL's clients prefer.

use std::{future, path::Path};

use bytes::{Bytes, BytesMut};
use ottla_core::{
    env::{Chunk, Env, Network, OutQueue, Stream},
    types::Timestamp,
};
use ottla_harness::{assert_accepted, batch, fetch, produce};
use ottla_net::{
    env::{TokioEnv, read_config_file},
    receive::ReceiveBuffer,
};
use ottla_security::{
    authority::Certified,
    tls::{Role, Tls},
};

use crate::{
    Options,
    deployment::{Deployment, Flushing, Product},
    latency::column,
    report::Report,
};

/// The requests of a round, each with 1 MB.
const REQUESTS: usize = 500;
const IN_FLIGHT: usize = 5;

pub(crate) fn load(options: &Options, products: &[Product], tool: &Path, report: &mut Report) {
    let always = || Timestamp(0)..Timestamp(1 << 42);
    let authority = Certified::authority("compare", always()).expect("a key can be generated");
    let node = authority.issue("node", &["127.0.0.1".into()], always()).expect("a key can be generated");
    let client = [
        ("ssl.truststore.certificates", &*authority.certificate),
        ("ssl.cipher.suites", "TLS_AES_256_GCM_SHA384"),
    ];
    let tls = Tls::load(Role::Client, &client.into_iter().collect(), &read_config_file)
        .expect("the settings are valid");
    let all: Vec<Deployment> =
        products.iter().map(|product| Deployment::start(product, 1, tool, Some(&node))).collect();
    let (batch, records) = batch(1_000, 1_000_000);
    let produces = vec![Bytes::from(produce(0, &batch)); REQUESTS];
    // The topic is created with one record.
    let fetches: Vec<Bytes> =
        (0..REQUESTS).map(|n| fetch(0, 1 + (n * records) as i64, batch.len() as i32).into()).collect();
    let costs = options.in_rounds(&all, |deployment| {
        deployment.create_topic(1, Flushing::PageCache);
        let address = deployment.tls_address.as_deref().expect("the node has a certificate");
        let produced = deployment.cost(|| exchange(&tls, address, &produces, IN_FLIGHT, &assert_accepted));
        let fetched = deployment
            .cost(|| exchange(&tls, address, &fetches, 1, &|response| assert!(batch.len() < response.len())));
        deployment.delete_topic();
        [produced, fetched].map(|cost| cost * 1e9 / (REQUESTS * batch.len()) as f64)
    });
    for (at, verb) in ["produced", "fetched"].into_iter().enumerate() {
        report.row(&format!("CPU s per GB {verb} over TLS"), column(&costs, at), Vec::new());
    }
}

fn exchange(tls: &Tls, address: &str, requests: &[Bytes], in_flight: usize, check: &dyn Fn(&[u8])) {
    TokioEnv::run(1, async |env| {
        let stream = tls.wrap(env.network().connect(address).await?, &[], "127.0.0.1", env.wall())?;
        stream.handshake(|_| future::ready(())).await?;
        let (mut queue, mut received) = (OutQueue::default(), ReceiveBuffer::new(usize::MAX));
        for requests in requests.chunks(in_flight) {
            requests.iter().for_each(|request| queue.push(Chunk::Bytes(request.clone())));
            stream.send(&mut queue).await?;
            for _ in requests {
                check(&response(&stream, &mut received).await?);
            }
        }
        std::io::Result::Ok(())
    })
    .expect("the broker serves");
}

async fn response(stream: &impl Stream, received: &mut ReceiveBuffer) -> std::io::Result<BytesMut> {
    loop {
        if let Some(frame) = received.take_frame().expect("the length is valid") {
            return Ok(frame);
        }
        let room = received.make_room().expect("the length is valid");
        assert_ne!(received.receive(stream, room).await?, 0, "the broker has closed the connection");
    }
}
