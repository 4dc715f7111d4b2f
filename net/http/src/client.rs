//! A client that opens a connection for each request. It follows no redirects and uses no proxy.

use std::{error::Error, future, sync::Arc, time::Duration};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Method, Uri, header};
use ottla_base::env::{Env, Network, ReadFile, until};
use ottla_net::http::HttpStream;
use ottla_security::{
    Properties,
    tls::{self, Role, Tls, Transport},
};

use crate::{Request, Response};

/// A URL, and how to connect to its server.
#[derive(Clone)]
pub struct Endpoint {
    url: Uri,
    tls: Option<Arc<Tls>>,
    /// The time for a whole request.
    pub timeout: Duration,
    /// The largest body of a response.
    pub body_max_bytes: usize,
}

/// The path of a `file:` URL.
pub fn file_path(url: &str) -> Option<String> {
    let path = url.strip_prefix("file:")?;
    Some(
        percent_encoding::percent_decode_str(path.strip_prefix("//").unwrap_or(path))
            .decode_utf8_lossy()
            .into(),
    )
}

impl Endpoint {
    /// Parses a URL. For `https`, the `ssl.*` settings of `properties` apply; by default the system's authorities are trusted.
    ///
    /// # Errors
    /// The URL or the settings are invalid.
    pub fn new(url: &str, properties: &Properties, files: ReadFile<'_>) -> Result<Endpoint, String> {
        let url = url
            .parse::<Uri>()
            .ok()
            .filter(|url| matches!(url.scheme_str(), Some("http" | "https")))
            .ok_or("give a URL such as https://HOST:PORT/PATH")?;
        if url.authority().is_some_and(|authority| authority.as_str().contains('@')) {
            return Err("remove the user and password from the URL, because URLs are logged".into());
        }
        let tls = (url.scheme_str() == Some("https"))
            .then(|| Tls::load(Role::Client, properties, files))
            .transpose()?;
        Ok(Endpoint {
            url,
            tls: tls.map(Arc::new),
            timeout: Duration::from_secs(10),
            body_max_bytes: 1 << 20,
        })
    }

    /// The URL.
    pub fn url(&self) -> &Uri {
        &self.url
    }

    /// A request for the URL's own path.
    pub fn request(&self, method: Method, body: impl Into<Bytes>) -> Request {
        let mut request = Request::new(body.into());
        *request.method_mut() = method;
        *request.uri_mut() = self.url.path_and_query().cloned().map(Uri::from).unwrap_or_default();
        request
    }

    /// Sends a request to the URL's server, and returns the response whatever its status.
    ///
    /// # Errors
    /// No whole response has arrived in time.
    pub async fn send(&self, env: &impl Env, request: Request) -> Result<Response, String> {
        match until(env.sleep(self.timeout), self.exchange(env, request)).await {
            Some(result) => {
                result.map_err(|e| e.downcast_ref().and_then(tls::explain).unwrap_or_else(|| e.to_string()))
            }
            None => Err(format!("no response within {:?}", self.timeout)),
        }
    }

    async fn exchange(
        &self,
        env: &impl Env,
        mut request: Request,
    ) -> Result<Response, Box<dyn Error + Send + Sync>> {
        let authority = self.url.authority().expect("a URL with a scheme has an authority");
        let port = authority.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        request.headers_mut().insert(header::HOST, authority.as_str().parse()?);
        request
            .headers_mut()
            .insert(header::USER_AGENT, concat!("ottla/", env!("CARGO_PKG_VERSION")).parse()?);
        let stream = env.network().connect(&format!("{}:{port}", authority.host())).await?;
        let transport = match &self.tls {
            Some(tls) => tls.wrap(stream, &[], authority.host(), env.wall())?,
            None => Transport::plaintext(stream),
        };
        transport.handshake(|_| future::ready(())).await?;
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(HttpStream::new(transport)).await?;
        // The response reports why a connection has ended.
        let drive = async {
            drop(connection.await);
            future::pending().await
        };
        let receive = async {
            let (head, body) = sender.send_request(request.map(Full::new)).await?.into_parts();
            Ok(Response::from_parts(
                head,
                Limited::new(body, self.body_max_bytes).collect().await?.to_bytes(),
            ))
        };
        until(drive, receive).await.expect("only the response ends the wait")
    }
}
