//! The heap and the series of a broker whose clients choose a new id for each connection.

use futures_util::future::join_all;
use thalweg_client::Client;
use thalweg_client::admin::ClientQuery;
use thalweg_config::{AccessMode, TlsMode};
use thalweg_counting::bytes_live;
use thalweg_harness::{get, until_async, within};
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::request_frame;
use thalweg_test::internal::security::Secured;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::TURN;

const IDS: usize = 100_000;
const AT_ONCE: usize = 50;

/// A broker that kept every client would need ten times as much.
const BYTES_MAX: usize = 10 << 20;

/// Leaves the response unread. That resets the connection, whose port is then free at once.
async fn visit(address: &str, number: usize) {
    let request = ApiVersionsRequest {
        client_software_name: format!("library-{number}"),
        client_software_version: "1".to_owned(),
    };
    let frame = request_frame(3, 1, Some(&format!("{number:0>255}")), &request);
    let mut socket = TcpStream::connect(address).await.unwrap();
    socket.write_all(&frame.concat()).await.unwrap();
    assert_eq!(within(socket.peek(&mut [0])).await.unwrap(), 1);
}

#[tokio::test]
#[ignore = "slow: opens 100,000 connections"]
async fn client_ids_leave_memory_and_series_bounded() {
    let _turn = TURN.lock().await;
    let broker = Secured::started(TlsMode::Off, AccessMode::Open);
    let address = broker.address();
    let http = broker.broker().http_address().unwrap();
    let visit_all = async |numbers: std::ops::Range<usize>| {
        for first in numbers.step_by(AT_ONCE) {
            join_all((first..first + AT_ONCE).map(|number| visit(&address, number))).await;
        }
    };
    let series = async || {
        let text = get(http, "/metrics").await.1;
        let has_names = |line: &&str| line.contains("user=") || line.contains("software=");
        text.lines().filter(has_names).count()
    };
    visit_all(0..AT_ONCE).await;
    let series_before = series().await;
    let before = bytes_live();
    visit_all(AT_ONCE..IDS).await;
    let grown = bytes_live().saturating_sub(before);
    eprintln!("heap: {grown} bytes for {IDS} client ids");
    assert!(grown <= BYTES_MAX, "{grown} bytes");
    assert_eq!(series().await, series_before);

    let admin = Client::builder().bootstrap(address.clone()).build().unwrap().admin();
    let clients = until_async("the broker lists its clients", async || {
        let listing = admin.list_clients(&ClientQuery::default()).await.unwrap();
        listing.silent.is_empty().then_some(listing.clients)
    });
    let clients = clients.await;
    let visitors = clients.iter().filter(|client| client.client_id != "thalweg-client");
    assert_eq!(visitors.map(|client| client.total.connects).sum::<u64>(), IDS as u64);
}
