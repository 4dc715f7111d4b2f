//! Raw requests to the coordinator of a group.

use std::net::TcpStream;

use super::{ask, frame};

/// Encodes a string with a length of 16 bits.
pub fn string(text: &str) -> Vec<u8> {
    [&(text.len() as i16).to_be_bytes()[..], text.as_bytes()].concat()
}

/// OffsetCommit, version 2, of somebody who is in no group.
pub fn commit(group: &str) -> Vec<u8> {
    let body: [&[u8]; 11] = [
        &string(group),
        &(-1i32).to_be_bytes(),
        &string(""),
        &(-1i64).to_be_bytes(),
        &1i32.to_be_bytes(),
        &string("bench"),
        &1i32.to_be_bytes(),
        &0i32.to_be_bytes(),
        &7i64.to_be_bytes(),
        &string(""),
        &[],
    ];
    frame(8, 2, &body)
}

/// Makes the topic of offsets.
pub fn find(stream: &mut TcpStream, group: &str) {
    let found = ask(stream, &frame(10, 0, &[&string(group)]));
    assert_eq!(found[4..6], [0, 0], "there is a coordinator");
}
