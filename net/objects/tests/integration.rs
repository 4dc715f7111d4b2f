//! The directory store on real files, and the S3 client against scripted servers on loopback.
#![allow(clippy::disallowed_methods)]

use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::TcpListener,
    sync::{Arc, mpsc},
    thread,
};

use ottla_base::env::objects::{
    ObjectStore, StoreConfig,
    StoreErrorKind::{AlreadyExists, Denied, Invalid, NoBucket, NotFound, Throttled, Unavailable},
    contract,
};

const SECRET: &str = "hunter2";

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(work)
}

fn directory(path: &std::path::Path) -> Arc<dyn ObjectStore> {
    ottla_objects::open(&StoreConfig::new(&format!("file://{}", path.display())).unwrap()).unwrap()
}

fn s3(url: &str, endpoint: &str, id: &str, secret: &str) -> Arc<dyn ObjectStore> {
    let config = StoreConfig::new(url).unwrap().with_endpoint(endpoint).unwrap();
    ottla_objects::open(&config.with_keys(id.into(), secret.into()).unwrap()).unwrap()
}

#[test]
fn a_directory_keeps_the_contract_and_no_temporary_files() {
    let dir = tempfile::tempdir().unwrap();
    block_on(contract::check(&*directory(dir.path())));
    assert_eq!(fs::read_dir(dir.path().join(".ottla-uploads")).unwrap().count(), 0);
    assert_eq!(block_on(directory(dir.path()).get("o", None)).unwrap_err().kind(), NotFound, "a folder");
    assert!(!dir.path().join("k").exists(), "emptied directories are removed");
}

#[test]
fn a_missing_directory_is_reported_and_not_created() {
    let dir = tempfile::tempdir().unwrap();
    let store = directory(&dir.path().join("missing"));
    block_on(async {
        let error = store.create("a/b", Vec::new()).await.unwrap_err();
        assert!(error.kind() == NoBucket && error.to_string().contains("create it"), "{error}");
        assert_eq!(store.get("a/b", None).await.unwrap_err().kind(), NoBucket);
        assert_eq!(store.list("a", None).await.unwrap_err().kind(), NoBucket);
        assert_eq!(store.delete("a/b").await.unwrap_err().kind(), NoBucket);
    });
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn one_of_several_writers_of_a_file_wins() {
    let dir = tempfile::tempdir().unwrap();
    let store = directory(dir.path());
    let results: Vec<_> = thread::scope(|scope| {
        let write = |n: u8| {
            let store = store.clone();
            scope.spawn(move || block_on(store.create("a/b/c", vec![vec![n; 1000].into()])))
        };
        let writers: Vec<_> = (0..8).map(write).collect();
        writers.into_iter().map(|writer| writer.join().unwrap().map_err(|e| e.kind())).collect()
    });
    assert_eq!(results.iter().filter(|result| **result == Err(AlreadyExists)).count(), 7);
    let winner = results.iter().position(Result::is_ok).unwrap() as u8;
    assert_eq!(fs::read(dir.path().join("a/b/c")).unwrap(), [winner; 1000]);
}

#[test]
fn a_listing_of_a_directory_continues_after_its_token() {
    let dir = tempfile::tempdir().unwrap();
    let (store, keys) = (directory(dir.path()), ["a/0", "a/b/0", "a/b/1", "a/c", "a-1/0"]);
    block_on(async {
        for key in keys {
            store.create(key, Vec::new()).await.unwrap();
        }
        for (at, token) in keys.into_iter().enumerate() {
            let page = store.list("", Some(token)).await.unwrap();
            assert_eq!(
                page.objects.iter().map(|object| object.key.as_str()).collect::<Vec<_>>(),
                keys[at + 1..]
            );
        }
    });
}

/// Starts a server that gives these responses in order, each on a new connection. Returns a client and the requests' heads.
fn scripted(responses: Vec<String>) -> (Arc<dyn ObjectStore>, mpsc::Receiver<String>) {
    scripted_with(responses, |endpoint| s3("s3://bucket/prefix", endpoint, "id", SECRET))
}

fn scripted_with(
    responses: Vec<String>,
    open: impl FnOnce(&str) -> Arc<dyn ObjectStore>,
) -> (Arc<dyn ObjectStore>, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let store = open(&format!("http://{}", listener.local_addr().unwrap()));
    let (report, heads) = mpsc::channel();
    thread::spawn(move || {
        for response in responses {
            let (mut socket, mut head) = (BufReader::new(listener.accept().unwrap().0), String::new());
            while !head.ends_with("\r\n\r\n") {
                assert_ne!(socket.read_line(&mut head).unwrap(), 0);
            }
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
            socket.read_exact(&mut vec![0; length.map_or(0, |length| length.parse().unwrap())]).unwrap();
            let _ = report.send(head);
            socket.get_mut().write_all(response.as_bytes()).unwrap();
        }
    });
    (store, heads)
}

fn response(status: u16, body: &str) -> String {
    format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\netag: \"1\"\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn error_response(status: u16, code: &str) -> String {
    response(
        status,
        &format!("<Error><Code>{code}</Code><Region>eu-north-1</Region><Echo>{SECRET}</Echo></Error>"),
    )
}

#[test]
fn a_write_to_s3_is_conditional_and_has_a_crc_instead_of_a_hash() {
    let (store, heads) = scripted(vec![response(200, "")]);
    block_on(store.create("a b", vec!["1234".into(), "56789".into()])).unwrap();
    let head = heads.recv().unwrap();
    for line in [
        "PUT /bucket/prefix/a%20b HTTP/1.1",
        "if-none-match: *",
        "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        "x-amz-checksum-crc64nvme: rosUhgp5mIg=",
    ] {
        assert!(head.lines().any(|sent| sent == line), "{line} is not in {head}");
    }
}

#[test]
fn failures_of_s3_name_their_cause_after_one_attempt() {
    let cases = [
        (error_response(412, "PreconditionFailed"), AlreadyExists, "exists already"),
        (error_response(409, "ConditionalRequestConflict"), Unavailable, "ConditionalRequestConflict"),
        (error_response(404, "NoSuchBucket"), NoBucket, "create it"),
        (error_response(404, "NoSuchKey"), NotFound, "s3://bucket/prefix/k"),
        (response(404, "<html>"), Invalid, "check the endpoint"),
        (error_response(403, "SignatureDoesNotMatch"), Denied, "secret access key is wrong"),
        (error_response(403, "AccessDenied"), Denied, "s3:PutObject"),
        (
            response(400, "<Code>KMS.DisabledException</Code><Message>the key is off</Message>"),
            Denied,
            "the key is off",
        ),
        (
            response(403, "<Code>AccessDenied</Code><Message>no kms:Decrypt</Message>"),
            Denied,
            "no kms:Decrypt",
        ),
        (error_response(403, "InvalidObjectState"), Denied, "archived"),
        (error_response(409, "BlobAlreadyExists"), AlreadyExists, "exists already"),
        (error_response(301, "PermanentRedirect"), Invalid, "set the region to eu-north-1"),
        (error_response(503, "SlowDown"), Throttled, "fewer requests"),
        (error_response(500, "InternalError"), Unavailable, "HTTP 500 InternalError"),
        (String::new(), Unavailable, "127.0.0.1"),
    ];
    let (store, heads) = scripted(cases.iter().map(|(response, ..)| response.clone()).collect());
    for (_, kind, words) in cases {
        let error = block_on(store.create("k", vec!["x".into()])).unwrap_err();
        let text = error.to_string();
        assert!(
            error.kind() == kind && text.contains(words) && !text.contains(SECRET),
            "{kind:?}: {error:?}"
        );
        assert_eq!(heads.try_iter().count(), 1);
    }
}

#[test]
fn a_cut_body_and_an_error_in_a_successful_response_are_failures() {
    let cut = response(200, "whole body").replace(" body", "");
    let begun = response(
        200,
        "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>",
    );
    let (store, _) = scripted(vec![cut, begun, response(200, ""), error_response(200, "InternalError")]);
    block_on(async {
        assert_eq!(store.get("k", None).await.unwrap_err().kind(), Unavailable);
        let mut upload = store.begin_upload("k").await.unwrap();
        upload.put_part("x".into()).await.unwrap();
        assert_eq!(upload.complete().await.unwrap_err().kind(), Unavailable);
    });
}

fn with_file(url: &str, endpoint: &str, file: &std::path::Path) -> Arc<dyn ObjectStore> {
    let config = StoreConfig::new(url).unwrap().with_endpoint(endpoint).unwrap();
    ottla_objects::open(&config.with_credentials_file(file.to_str().unwrap()).unwrap()).unwrap()
}

#[test]
fn a_write_to_google_has_its_own_condition() {
    let key = tempfile::NamedTempFile::new().unwrap();
    fs::write(&key, r#"{"private_key":"","private_key_id":"","client_email":"","disable_oauth":true}"#)
        .unwrap();
    let responses = vec![response(200, ""), error_response(412, "PreconditionFailed")];
    let (store, heads) =
        scripted_with(responses, |endpoint| with_file("gs://bucket/prefix", endpoint, key.path()));
    block_on(store.create("k", vec!["x".into()])).unwrap();
    let head = heads.recv().unwrap();
    assert!(
        head.starts_with("PUT /bucket/prefix") && head.contains("x-goog-if-generation-match: 0"),
        "{head}"
    );
    assert_eq!(block_on(store.create("k", Vec::new())).unwrap_err().kind(), AlreadyExists);
}

#[test]
fn a_rotated_key_is_picked_up() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let rotate = |id: &str| {
        fs::write(&file, format!("[default]\naws_access_key_id={id}\naws_secret_access_key={SECRET}\n"))
            .unwrap()
    };
    rotate("first");
    let (store, heads) =
        scripted_with(vec![response(200, ""); 2], |endpoint| with_file("s3://bucket", endpoint, file.path()));
    for id in ["first", "second"] {
        rotate(id);
        // The file is read at most once a second.
        thread::sleep(std::time::Duration::from_secs(1));
        block_on(store.create("k", Vec::new())).unwrap();
        assert!(heads.recv().unwrap().contains(&format!("Credential={id}/")));
    }
}
