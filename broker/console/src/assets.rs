//! The style sheet, scripts and icon, which are part of the program.

use std::sync::LazyLock;

use ottla_base::record::crc32c;
use ottla_http::{Response, StatusCode, header, response};

const ASSETS: [(&str, &str, &str); 4] = [
    ("console.css", "text/css; charset=utf-8", include_str!("../assets/console.css")),
    ("console.js", "text/javascript; charset=utf-8", include_str!("../assets/console.js")),
    ("htmx.min.js", "text/javascript; charset=utf-8", include_str!("../assets/htmx.min.js")),
    ("icon.svg", "image/svg+xml", include_str!("../assets/icon.svg")),
];

/// Part of each asset's URL. It changes with their content, so browsers may cache them for ever.
pub(crate) static VERSION: LazyLock<u32> =
    LazyLock::new(|| ASSETS.iter().fold(0, |sum, (.., text)| sum ^ crc32c(text.as_bytes())));

pub(crate) fn find(route: &str) -> Option<Response> {
    let (_, media_type, text) = ASSETS.iter().find(|(name, ..)| *name == route)?;
    let mut found = response(StatusCode::OK, media_type, *text);
    let for_ever = header::HeaderValue::from_static("max-age=31536000, immutable");
    found.headers_mut().insert(header::CACHE_CONTROL, for_ever);
    Some(found)
}
