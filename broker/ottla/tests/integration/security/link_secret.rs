//! The encryption of a link's credentials with `ottla.link.secret`.

use std::{fs, path::Path};

use serde_json::Value;

use super::{
    links::{says, source},
    node::Secured,
};

const SECRET: &str = "ottla.link.secret=the-first-secret-of-this-test-0123456789";
const OTHER_SECRET: &str = "ottla.link.secret=the-other-secret-of-this-test-0123456789";

/// Whether a file below `path` contains the text.
fn is_stored(path: &Path, text: &str) -> bool {
    if path.is_dir() {
        fs::read_dir(path).unwrap().any(|entry| is_stored(&entry.unwrap().path(), text))
    } else {
        String::from_utf8_lossy(&fs::read(path).unwrap()).contains(text)
    }
}

fn create_link(source: &Secured, target: &Secured) {
    let credentials = source.path("copier.properties");
    target.run(&format!("link create old --topics t --source-config {}", credentials.display()));
    says(target, "consume t", "a\n");
}

fn is_encrypted(target: &Secured) -> Option<bool> {
    let status: Value = serde_json::from_str(&target.run("link status old -o json")).unwrap();
    status[0]["credentials_encrypted"].as_bool()
}

/// Stops the node, so that its files do not change, and looks for the password of `copier` in them.
fn stop_and_find_password(target: &mut Secured) -> bool {
    target.node.take().unwrap().stop();
    is_stored(&target.path("data"), "very-secret")
}

#[test]
fn encrypted_credentials_are_in_no_file_and_work_only_with_their_secret() {
    let (source, mut target) = (source(), Secured::start(&[SECRET]));
    create_link(&source, &target);
    assert_eq!(is_encrypted(&target), Some(true));
    assert!(!stop_and_find_password(&mut target));

    source.run("produce t input");
    target.restart(&[OTHER_SECRET]);
    let why = "the credentials are encrypted with a secret that a broker lacks";
    says(&target, "link status", why);
    let health = target.refuses("health");
    assert!(health.contains(why), "{health}");
    assert_eq!(says(&target, "consume t", "a\n"), "a\n");

    target.restart(&[SECRET]);
    says(&target, "consume t", "a\na\n");

    target.restart(&[OTHER_SECRET, &SECRET.replace("link.secret", "link.old.secret")]);
    source.run("produce t input");
    says(&target, "consume t", "a\na\na\n");
}

#[test]
fn a_node_without_the_secret_stores_no_credentials() {
    let (source, mut target) = (source(), Secured::start(&["ottla.link.secret="]));
    let credentials = source.path("copier.properties");
    let said =
        target.refuses(&format!("link create old --topics t --source-config {}", credentials.display()));
    assert!(said.contains("ottla.link.secret"), "{said}");
    assert!(!stop_and_find_password(&mut target));
    // The search can find a password.
    assert!(is_stored(&credentials, "very-secret"));
}
