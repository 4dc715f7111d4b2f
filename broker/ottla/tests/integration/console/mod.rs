//! The console over HTTP. `.ci/suites/console` drives its pages in a browser.

mod access;
mod figures;
mod groups;
mod guards;
mod parity;
mod reader;
mod services;
mod submissions;
mod topics;

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use ottla_harness::{Node, broker, ottla, port};

struct Reply {
    status: u16,
    head: String,
    body: String,
}

/// `line` is the method and the path.
fn send(port: u16, line: &str, headers: &str, form: &str) -> Reply {
    let host = if headers.contains("Host:") { String::new() } else { format!("Host: 127.0.0.1:{port}\r\n") };
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    let length = form.len();
    let request = format!(
        "{line} HTTP/1.1\r\n{host}{headers}Connection: close\r\nContent-Length: {length}\r\n\r\n{form}"
    );
    stream.write_all(request.as_bytes()).unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    Reply { status: head[9..12].parse().unwrap(), head: head.into(), body: body.into() }
}

/// A page or a redirection, with the URL that it was requested from.
struct Visited {
    url: String,
    status: u16,
    /// The HTML.
    body: String,
}

fn unescaped(html: &str) -> String {
    let entities = [("&#34;", "\""), ("&#39;", "'"), ("&#60;", "<"), ("&#62;", ">"), ("&#38;", "&")];
    entities.iter().fold(html.to_owned(), |text, (entity, character)| text.replace(entity, character))
}

impl Visited {
    /// The text without tags, and with single spaces.
    fn text(&self) -> String {
        let tags = regex::Regex::new("<[^>]*>").unwrap();
        unescaped(&tags.replace_all(&self.body, " ")).split_whitespace().collect::<Vec<_>>().join(" ")
    }

    fn hidden_fields(&self) -> Vec<(String, String)> {
        let field = regex::Regex::new(r#"<input type="hidden" name="([^"]*)" value="([^"]*)">"#).unwrap();
        field.captures_iter(&self.body).map(|found| (found[1].to_owned(), unescaped(&found[2]))).collect()
    }
}

/// One broker and its console.
struct Site {
    /// The Kafka port.
    at: u16,
    http: u16,
    _node: Node,
    _dir: tempfile::TempDir,
}

impl Site {
    fn start(settings: &[&str]) -> Site {
        let (dir, http) = (tempfile::tempdir().unwrap(), port());
        let mut all = vec![format!("ottla.http.listener=127.0.0.1:{http}")];
        all.extend(settings.iter().map(|setting| setting.to_string()));
        let (node, at) = broker(&dir, &all);
        Site { at, http, _node: node, _dir: dir }
    }

    /// Runs a command that must succeed.
    fn ottla(&self, arguments: &[&str], input: &str) -> String {
        ottla(self.at, arguments, input)
    }

    fn get(&self, url: &str) -> Visited {
        get(self.http, url)
    }

    fn post(&self, url: &str, fields: &[(&str, &str)]) -> Visited {
        post(self.http, url, fields)
    }

    fn submit(&self, page: &Visited, fields: &[(&str, &str)]) -> Visited {
        submit(self.http, page, fields)
    }

    fn change(&self, url: &str, fields: &[(&str, &str)]) -> Visited {
        change(self.http, url, fields)
    }
}

fn visit(port: u16, method: &str, url: &str, form: &str) -> Visited {
    let reply = send(port, &format!("{method} /{url}"), "", form);
    match reply.head.lines().find_map(|line| line.strip_prefix("location: ")) {
        Some(next) => get(port, next),
        None => Visited { url: url.to_owned(), status: reply.status, body: reply.body },
    }
}

/// Opens a page, such as `topic?topic=orders`.
fn get(port: u16, url: &str) -> Visited {
    visit(port, "GET", url, "")
}

/// Sends a form, and follows a redirection. The result is a confirmation, a refusal or the page with the report.
fn post(port: u16, url: &str, fields: &[(&str, &str)]) -> Visited {
    visit(port, "POST", url, &form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish())
}

/// Presses the button of the page's form or confirmation, with these fields filled in.
fn submit(port: u16, page: &Visited, fields: &[(&str, &str)]) -> Visited {
    let hidden = page.hidden_fields();
    let hidden = hidden.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    post(port, &page.url, &hidden.chain(fields.iter().copied()).collect::<Vec<_>>())
}

/// Sends a form, and confirms it if the console asks. The result's status is 200 if the change was made.
fn change(port: u16, url: &str, fields: &[(&str, &str)]) -> Visited {
    let page = post(port, url, fields);
    if page.body.contains(r#"name="carried""#) { submit(port, &page, &[]) } else { page }
}
