use super::*;
use crate::authorities::crypto_provider;
use futures_util::future::join_all;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedKey, IsCa, KeyPair, date_time_ymd,
    generate_simple_self_signed,
};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Barrier, mpsc};
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{RootCertStore, ServerConfig, ServerConnection, StreamOwned};

const LIMITS: RequestLimits = RequestLimits { timeout: Duration::from_secs(20), body_bytes_max: 16 };
const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";

/// Serves the first `count` connections, each on its own thread. Returns the address.
fn server(count: usize, serve: impl Fn(TcpStream) + Send + Sync + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let serve = Arc::new(serve);
    std::thread::spawn(move || {
        for socket in listener.incoming().flatten().take(count) {
            socket.set_read_timeout(Some(LIMITS.timeout)).unwrap();
            let serve = Arc::clone(&serve);
            std::thread::spawn(move || serve(socket));
        }
    });
    address
}

/// The next request, head and body.
fn read_request(stream: &mut impl Read) -> String {
    let mut reader = BufReader::new(stream);
    let mut text = String::new();
    while !text.ends_with("\r\n\r\n") && reader.read_line(&mut text).unwrap() > 0 {}
    let length = text.lines().find_map(|line| line.strip_prefix("content-length: "));
    let length = length.map_or(0, |length| length.parse().unwrap());
    reader.take(length).read_to_string(&mut text).unwrap();
    text
}

fn respond(stream: &mut (impl Read + Write), response: &str) -> String {
    let request = read_request(stream);
    // The client hangs up on responses that are too large.
    let _ = stream.write_all(response.as_bytes());
    request
}

fn client() -> HttpClient {
    HttpClient::new(&CertificateAuthorities::default(), Proxies::default())
}

fn proxied(authorities: &CertificateAuthorities, proxy: &str) -> HttpClient {
    HttpClient::new(authorities, Proxies::read(|name| (name == "ALL_PROXY").then(|| proxy.to_owned())))
}

/// The return type also checks that requests can run on any thread.
fn post(client: &HttpClient, url: String) -> impl Future<Output = Result<HttpResponse, HttpError>> + Send {
    client.send(Request::post(url), b"{}", LIMITS)
}

#[tokio::test]
async fn a_request_has_its_host_length_and_the_credentials_of_its_url() {
    let (log, requests) = mpsc::channel();
    let address = server(1, move |mut socket| {
        (0..2).for_each(|_| log.send(respond(&mut socket, OK)).unwrap());
    });
    let client = client();
    post(&client, format!("http://ann:p%77@{address}/sms?to=1")).await.unwrap();
    let request = requests.recv_timeout(LIMITS.timeout).unwrap();
    assert!(
        request.starts_with("POST /sms?to=1 HTTP/1.1\r\n") && request.ends_with("\r\n\r\n{}"),
        "{request}"
    );
    for header in [&format!("host: {address}"), "content-length: 2", "authorization: Basic YW5uOnB3"] {
        assert!(request.lines().any(|line| line == header), "{header}: {request}");
    }
    client.send(Request::post(format!("http://{address}")), &[], LIMITS).await.unwrap();
    let request = requests.recv_timeout(LIMITS.timeout).unwrap();
    assert!(request.starts_with("POST / ") && request.contains("content-length: 0\r\n"), "{request}");
}

#[tokio::test]
async fn a_body_is_read_in_every_framing_and_up_to_its_limit() {
    let check = async |response: &str, status: u16, body: &str, error: Option<ErrorKind>| {
        let text = response.to_owned();
        let address = server(1, move |mut socket| {
            read_request(&mut socket);
            socket.set_nodelay(true).unwrap();
            // Byte by byte, so that the client sees partial heads and chunks.
            let _ = text.as_bytes().chunks(1).try_for_each(|byte| socket.write_all(byte));
        });
        let got = post(&client(), format!("http://{address}/")).await.unwrap();
        let got = (got.status.as_u16(), &got.body[..], got.body_error.as_ref().map(io::Error::kind));
        assert_eq!(got, (status, body.as_bytes(), error), "{response}");
    };
    let chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n";
    let cut = Some(ErrorKind::UnexpectedEof);
    let full = "x".repeat(LIMITS.body_bytes_max);
    check(OK, 200, "ok", None).await;
    check(&format!("HTTP/1.1 100 Continue\r\n\r\n{OK}"), 200, "ok", None).await;
    check("HTTP/1.1 204 No Content\r\n\r\n", 204, "", None).await;
    check("HTTP/1.1 302 Found\r\nlocation: /other\r\ncontent-length: 0\r\n\r\n", 302, "", None).await;
    check(&format!("{chunked}0\r\n\r\n"), 200, "abc", None).await;
    check(chunked, 200, "abc", cut).await;
    check("HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nabc", 200, "abc", cut).await;
    check(&format!("HTTP/1.0 200 OK\r\n\r\n{full}"), 200, &full, None).await;
    check(&format!("HTTP/1.0 200 OK\r\n\r\n{full}x"), 200, &full, Some(ErrorKind::FileTooLarge)).await;
}

#[tokio::test]
async fn a_status_counts_even_if_its_body_never_ends() {
    let address = server(1, |mut socket| {
        respond(&mut socket, "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nabc");
        let _ = socket.read(&mut [0]);
    });
    let limits = RequestLimits { timeout: Duration::from_secs(2), ..LIMITS };
    let response = client().send(Request::get(format!("http://{address}/")), &[], limits).await.unwrap();
    assert_eq!((response.status, &response.body[..]), (StatusCode::OK, &b"abc"[..]));
    assert_eq!(response.body_error.unwrap().kind(), ErrorKind::TimedOut);
}

#[tokio::test]
async fn a_malformed_response_leaves_the_request_in_doubt() {
    let endless = format!("HTTP/1.1 200 OK\r\nx: {}", "x".repeat(200_000));
    for (response, words) in [("220 mail ready\r\n".to_owned(), "parse"), (endless, "more than 65536 bytes")]
    {
        let address = server(1, move |mut socket| drop(respond(&mut socket, &response)));
        let error = post(&client(), format!("http://{address}/")).await.unwrap_err();
        assert!(matches!(error, HttpError::Interrupted(_)) && error.to_string().contains(words), "{error}");
    }
}

#[tokio::test]
async fn a_malformed_request_is_not_sent() {
    for url in ["", "/sms", "ftp://127.0.0.1:1/", "http://127.0.0.1:99999/", "http://127.0.0.1:1/a b"] {
        let error = post(&client(), url.to_owned()).await.unwrap_err();
        assert!(matches!(error, HttpError::InvalidRequest(_)), "{url}: {error}");
    }
}

#[tokio::test]
async fn a_connection_that_the_server_closed_while_idle_is_not_reused() {
    let (log, closed) = mpsc::channel();
    let received = Arc::new(Barrier::new(2));
    let may_close = Arc::clone(&received);
    let address = server(3, move |mut socket| {
        respond(&mut socket, OK);
        may_close.wait();
        drop(socket);
        log.send(()).unwrap();
    });
    let client = client();
    for _ in 0..3 {
        assert_eq!(post(&client, format!("http://{address}/")).await.unwrap().body, b"ok");
        // Blocks the runtime, which therefore has not seen the close when the next request begins.
        received.wait();
        closed.recv_timeout(LIMITS.timeout).unwrap();
    }
}

#[tokio::test]
async fn a_request_that_fails_on_a_reused_connection_is_not_repeated() {
    let address = server(2, |mut socket| {
        respond(&mut socket, OK);
        read_request(&mut socket);
    });
    let client = client();
    post(&client, format!("http://{address}/")).await.unwrap();
    let error = post(&client, format!("http://{address}/")).await.unwrap_err();
    assert!(matches!(error, HttpError::Interrupted(_)), "{error}");
}

#[tokio::test]
async fn a_connection_is_not_reused_after_a_long_pause() {
    let address = server(2, |mut socket| {
        respond(&mut socket, OK);
        respond(&mut socket, "HTTP/1.1 204 Reused\r\n\r\n");
    });
    let client = client();
    post(&client, format!("http://{address}/")).await.unwrap();
    tokio::time::pause();
    tokio::time::advance(IDLE_MAX).await;
    tokio::time::resume();
    assert_eq!(post(&client, format!("http://{address}/")).await.unwrap().status, StatusCode::OK);
}

#[tokio::test]
async fn one_thread_keeps_many_requests_in_flight() {
    const COUNT: usize = 100;
    let all_arrived = Barrier::new(COUNT);
    let address = server(COUNT, move |mut socket| {
        read_request(&mut socket);
        all_arrived.wait();
        socket.write_all(OK.as_bytes()).unwrap();
    });
    let client = client();
    let responses = join_all((0..COUNT).map(|_| post(&client, format!("http://{address}/")))).await;
    assert!(responses.into_iter().all(|response| response.unwrap().body == b"ok"));
}

#[tokio::test]
async fn a_proxy_that_refuses_the_tunnel_means_not_sent() {
    let proxy = server(1, |mut socket| drop(respond(&mut socket, "HTTP/1.1 502 Bad Gateway\r\n\r\n")));
    let client = proxied(&CertificateAuthorities::default(), &proxy);
    let error = post(&client, "http://sms.invalid/".to_owned()).await.unwrap_err();
    assert!(matches!(error, HttpError::NoConnection(_)) && error.to_string().contains("502"), "{error}");
}

#[tokio::test]
async fn https_is_tunnelled_through_an_https_proxy_with_a_password_and_reused() {
    let CertifiedKey { cert, signing_key } =
        generate_simple_self_signed(["localhost".to_owned(), "sms.invalid".to_owned()]).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, cert.pem()).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(crypto_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            vec![cert.der().clone()],
            PrivateKeyDer::try_from(signing_key.serialize_der()).unwrap(),
        );
    let config = Arc::new(config.unwrap());
    let (log, requests) = mpsc::channel();
    let address = server(1, move |socket| {
        let session = || ServerConnection::new(Arc::clone(&config)).unwrap();
        let mut proxy = StreamOwned::new(session(), socket);
        log.send(respond(&mut proxy, "HTTP/1.1 200 OK\r\n\r\n")).unwrap();
        let mut gateway = StreamOwned::new(session(), proxy);
        (0..2).for_each(|_| log.send(respond(&mut gateway, OK)).unwrap());
    });
    let proxy = address.replace("127.0.0.1", "https://me:p%40ss@localhost");
    let client = proxied(&CertificateAuthorities::read(Some(file.path())).unwrap(), &proxy);
    for _ in 0..2 {
        assert_eq!(post(&client, "https://sms.invalid/".to_owned()).await.unwrap().body, b"ok");
    }
    let [connect, request] = [(); 2].map(|()| requests.recv_timeout(LIMITS.timeout).unwrap());
    assert!(connect.starts_with("CONNECT sms.invalid:443 HTTP/1.1\r\n"), "{connect}");
    assert!(connect.contains("proxy-authorization: Basic bWU6cEBzcw==\r\n"), "{connect}");
    assert!(request.starts_with("POST / ") && !request.contains("authorization"), "{request}");
}

/// A self-signed certificate without alternative names, in files.
struct SelfSigned {
    certificate: tempfile::NamedTempFile,
    key: tempfile::NamedTempFile,
    key_der: Vec<u8>,
}

impl SelfSigned {
    fn new(is_ca: IsCa, last_year: i32) -> SelfSigned {
        let pair = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        (params.is_ca, params.not_after) = (is_ca, date_time_ymd(last_year, 1, 1));
        let [certificate, key] =
            [params.self_signed(&pair).unwrap().pem(), pair.serialize_pem()].map(|pem| {
                let file = tempfile::NamedTempFile::new().unwrap();
                std::fs::write(&file, pem).unwrap();
                file
            });
        SelfSigned { certificate, key, key_der: pair.serialize_der() }
    }

    fn listed(&self) -> CertificateAuthorities {
        CertificateAuthorities::read(Some(self.certificate.path())).unwrap()
    }

    /// Serves one request of a client with these authorities. `required` is the certificate that the client must present.
    async fn serve(
        &self,
        authorities: &CertificateAuthorities,
        required: Option<&SelfSigned>,
    ) -> Result<HttpResponse, HttpError> {
        let provider = Arc::new(crypto_provider());
        let verifier = required.map_or_else(WebPkiClientVerifier::no_client_auth, |client| {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(client.listed().certificates().iter().cloned());
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
                .build()
                .unwrap()
        });
        let config =
            ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let key = PrivateKeyDer::try_from(self.key_der.clone()).unwrap();
        let config = config
            .with_client_cert_verifier(verifier)
            .with_single_cert(self.listed().certificates().to_vec(), key);
        let config = Arc::new(config.unwrap());
        let address = server(1, move |socket| {
            let mut stream = StreamOwned::new(ServerConnection::new(Arc::clone(&config)).unwrap(), socket);
            if stream.read(&mut [0; 4_096]).is_ok_and(|bytes| bytes > 0) {
                stream.write_all(OK.as_bytes()).unwrap();
            }
            // Closing with unread input would reset the connection.
            let _ = io::copy(&mut stream.sock, &mut io::sink());
        });
        post(&HttpClient::new(authorities, Proxies::default()), format!("https://{address}/")).await
    }
}

#[tokio::test]
async fn a_listed_certificate_is_trusted_until_it_expires() {
    for is_ca in [|| IsCa::NoCa, || IsCa::Ca(BasicConstraints::Unconstrained)] {
        let [valid, other, expired] = [4000, 4000, 2001].map(|year| SelfSigned::new(is_ca(), year));
        let both = valid.listed().with_system();
        let system = CertificateAuthorities::read(None).unwrap();
        assert_eq!(both.certificates().len(), system.certificates().len() + 1);
        assert_eq!(valid.serve(&both, None).await.unwrap().body, b"ok");
        for (server, listed) in [(&other, &valid), (&expired, &expired)] {
            let refused = server.serve(&listed.listed(), None).await;
            assert!(matches!(refused, Err(HttpError::NoConnection(_))), "{refused:?}");
        }
    }
}

#[tokio::test]
async fn a_client_certificate_is_presented_and_without_it_nothing_was_sent() {
    let [gateway, node] = [(); 2].map(|()| SelfSigned::new(IsCa::NoCa, 4000));
    let with_key_of = |owner: &SelfSigned| {
        gateway.listed().with_client_certificate(node.certificate.path(), owner.key.path())
    };
    assert_eq!(gateway.serve(&with_key_of(&node).unwrap(), Some(&node)).await.unwrap().body, b"ok");
    let refused = gateway.serve(&gateway.listed(), Some(&node)).await;
    assert!(matches!(refused, Err(HttpError::NoConnection(_))), "{refused:?}");
    assert!(with_key_of(&gateway).unwrap_err().contains("is not the private key of"));
}
