//! Raw requests for the topic `bench`, encoded by hand so that they cost the sender next to nothing.

use std::{
    io::{BufReader, Read, Write},
    net::TcpStream,
    ops::Range,
};

use ottla_base::record::{BatchBuilder, Codec};

/// A batch of about `bytes` (one record at least), and how many records it has.
pub fn batch(record_bytes: usize, bytes: usize) -> (Vec<u8>, usize) {
    let mut builder = BatchBuilder::new(Codec::None);
    let value = vec![b'x'; record_bytes];
    while builder.count() == 0 || builder.size() + record_bytes + 100 < bytes {
        builder.push(-1, None, Some(&value), &[]);
    }
    (builder.build().to_vec(), builder.count() as usize)
}

/// A request with the header of version 1.
pub fn frame(key: i16, version: i16, body: &[&[u8]]) -> Vec<u8> {
    let body = body.concat();
    let header =
        [&key.to_be_bytes()[..], &version.to_be_bytes(), &1i32.to_be_bytes(), &(-1i16).to_be_bytes()]
            .concat();
    [&((header.len() + body.len()) as i32).to_be_bytes()[..], &header, &body].concat()
}

/// A produce request, version 7.
pub fn produce(partition: i32, batch: &[u8]) -> Vec<u8> {
    produce_each(partition..partition + 1, batch)
}

/// A produce request, version 7, with the same batch for each partition.
pub fn produce_each(partitions: Range<i32>, batch: &[u8]) -> Vec<u8> {
    let count = partitions.len() as i32;
    let part =
        |partition: i32| [&partition.to_be_bytes()[..], &(batch.len() as i32).to_be_bytes(), batch].concat();
    let parts = partitions.map(part).collect::<Vec<_>>().concat();
    let body: [&[u8]; 7] = [
        &(-1i16).to_be_bytes(),
        &(-1i16).to_be_bytes(),
        &30_000i32.to_be_bytes(),
        &1i32.to_be_bytes(),
        b"\x00\x05bench",
        &count.to_be_bytes(),
        &parts,
    ];
    frame(0, 7, &body)
}

/// A fetch request, version 4.
pub fn fetch(partition: i32, offset: i64, max_bytes: i32) -> Vec<u8> {
    let body: [&[u8]; 11] = [
        &(-1i32).to_be_bytes(),
        &500i32.to_be_bytes(),
        &1i32.to_be_bytes(),
        &max_bytes.to_be_bytes(),
        &[0],
        &1i32.to_be_bytes(),
        b"\x00\x05bench",
        &1i32.to_be_bytes(),
        &partition.to_be_bytes(),
        &offset.to_be_bytes(),
        &max_bytes.to_be_bytes(),
    ];
    frame(1, 4, &body)
}

/// Reads one answer; into `answer` as far as that reaches, the rest is dropped.
pub fn read_answer(stream: &mut impl Read, answer: &mut [u8]) -> usize {
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("it answers");
    let mut left = u32::from_be_bytes(length) as usize;
    let total = left;
    while 0 < left {
        let part = left.min(answer.len());
        stream.read_exact(&mut answer[..part]).expect("it answers");
        left -= part;
    }
    total
}

/// Sends a request and waits for its answer.
pub fn ask(stream: &mut TcpStream, request: &[u8]) -> Vec<u8> {
    stream.write_all(request).expect("it reads");
    let mut answer = vec![0; 4096];
    let length = read_answer(stream, &mut answer);
    answer.truncate(length);
    answer
}

/// Asserts that a produce request, version 7, of one partition was accepted.
pub fn assert_accepted(answer: &[u8]) {
    // Correlation id, one topic by name, one partition with its number, then the error.
    assert_eq!(answer[23..25], [0, 0], "the broker refused");
}

/// Sends a request `count` times, 64 of them on their way at once, and checks each answer.
pub fn repeat(stream: &mut TcpStream, request: &[u8], count: usize, check: impl Fn(&[u8])) {
    const WINDOW: usize = 64;
    stream.set_nodelay(true).expect("it is a socket");
    let mut answers = BufReader::with_capacity(64 * 1024, stream.try_clone().expect("a second handle"));
    let (many, mut sent, mut answer) = (request.repeat(WINDOW / 2), 0, [0; 128]);
    for answered in 0..count.next_multiple_of(WINDOW / 2) {
        while sent < count && sent + WINDOW / 2 <= answered + WINDOW {
            stream.write_all(&many).expect("it reads");
            sent += WINDOW / 2;
        }
        read_answer(&mut answers, &mut answer);
        check(&answer);
    }
}
