//! The one HTTP request that metrics and health checks need.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// Larger than the metrics of a broker with the maximum number of partition series.
const RESPONSE_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// Returns the status and the body; the status is 0 if the response is not HTTP. The caller sets
/// the deadline.
pub async fn get(address: &str, path: &str) -> io::Result<(u16, String)> {
    get_over(TcpStream::connect(address).await?, address, path, None).await
}

/// Like [`get`], over a connection that is open, and with the value of the header `Authorization`.
pub async fn get_over(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    address: &str,
    path: &str,
    authorization: Option<&str>,
) -> io::Result<(u16, String)> {
    let login = authorization.map_or_default(|value| format!("Authorization: {value}\r\n"));
    // With version 1.0, the body is never chunked and ends with the connection.
    let request = format!("GET {path} HTTP/1.0\r\nHost: {address}\r\n{login}\r\n");
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let mut response = Vec::new();
    stream.take(RESPONSE_BYTES_MAX).read_to_end(&mut response).await?;
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    let status = head.strip_prefix("HTTP/").and_then(|rest| rest.split(' ').nth(1)?.parse().ok());
    Ok((status.unwrap_or(0), body.to_owned()))
}
