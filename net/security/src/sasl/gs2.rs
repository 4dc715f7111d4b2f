//! The header that SCRAM and OAUTHBEARER share (RFC 5801, section 4), and the escaping of names in it.

/// Splits a client's first message into the authorization id, which may be empty, and the rest. Channel binding is not offered,
/// so a client that insists on it is refused.
pub(super) fn split(message: &str) -> Option<(String, &str)> {
    let (id, rest) = message.strip_prefix(['n', 'y'])?.strip_prefix(',')?.split_once(',')?;
    Some((if id.is_empty() { String::new() } else { unescape(id.strip_prefix("a=")?)? }, rest))
}

pub(super) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

pub(super) fn unescape(text: &str) -> Option<String> {
    Some(text.replace("=2C", ",").replace("=3D", "=")).filter(|name| escape(name) == text)
}
