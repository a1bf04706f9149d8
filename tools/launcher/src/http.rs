//! The one HTTP request that metrics and health checks need.

use std::io;

use thalweg_tls::Stream;
use tokio::net::TcpStream;

/// Larger than the metrics of a broker with the maximum number of partition series.
const RESPONSE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Returns the status and the body. The caller sets the deadline.
pub async fn get(address: &str, path: &str) -> io::Result<(u16, String)> {
    get_over(Stream::plain(TcpStream::connect(address).await?), address, path, None).await
}

/// Like [`get`], over a connection that is open, and with the value of the header `Authorization`.
pub async fn get_over(
    stream: Stream,
    address: &str,
    path: &str,
    authorization: Option<&str>,
) -> io::Result<(u16, String)> {
    let response =
        thalweg_download::get_over(stream, address, path, authorization, RESPONSE_BYTES_MAX).await;
    let (status, body) = response.map_err(|error| {
        io::Error::other(format!("{error}; expected the HTTP port of a broker"))
    })?;
    Ok((status.as_u16(), String::from_utf8_lossy(&body).into_owned()))
}
