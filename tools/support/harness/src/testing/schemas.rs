//! A stand-in for a schema registry, and values in Confluent's framing.

use std::collections::HashMap;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use serde_json::{Value, json};

/// Serves prepared responses over HTTP on a free port, and status 404 for all other paths.
pub struct Registry {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    responses: HashMap<String, (u16, String)>,
    authorization: Option<String>,
    requests: usize,
    is_stopped: bool,
}

impl Registry {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let registry = Self { address: listener.local_addr().unwrap(), state: Arc::default() };
        let state = Arc::clone(&registry.state);
        std::thread::spawn(move || {
            for socket in listener.incoming().take_while(|_| !state.lock().unwrap().is_stopped) {
                // The client may close the connection early.
                _ = socket.and_then(|socket| serve(&socket, &state));
            }
        });
        registry
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Adds a schema of the type `AVRO`, `PROTOBUF` or `JSON`.
    pub fn add(&self, id: u32, schema_type: &str, schema: &str) {
        let document = json!({"schemaType": schema_type, "schema": schema});
        self.add_document(&format!("/schemas/ids/{id}"), &document);
    }

    pub fn add_document(&self, path: &str, document: &Value) {
        self.respond(path, 200, &document.to_string());
    }

    pub fn respond(&self, path: &str, status: u16, body: &str) {
        self.state().responses.insert(path.to_owned(), (status, body.to_owned()));
    }

    /// Answers requests without this value of the header `Authorization` with status 401.
    pub fn require(&self, authorization: &str) {
        self.state().authorization = Some(format!("authorization: {authorization}\r\n"));
    }

    /// The number of requests so far.
    pub fn requests(&self) -> usize {
        self.state().requests
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        self.state().is_stopped = true;
        // Wake the thread.
        _ = TcpStream::connect(self.address);
    }
}

fn serve(mut socket: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    let mut reader = BufReader::new(socket);
    let mut head = String::new();
    while reader.read_line(&mut head)? > "\r\n".len() {}
    let mut state = state.lock().unwrap();
    state.requests += 1;
    let (status, body) = if state.authorization.as_ref().is_none_or(|line| head.contains(line)) {
        let path = head.split(' ').nth(1).unwrap_or_default();
        state.responses.get(path).cloned().unwrap_or((404, String::new()))
    } else {
        (401, String::new())
    };
    drop(state);
    write!(socket, "HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

/// The payload in Confluent's framing.
pub fn framed(id: u32, payload: &[u8]) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[..], payload].concat()
}

/// Protobuf's encoding of an unsigned number.
pub fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
    bytes
}

/// Avro's encoding of an `int` or `long`.
pub fn avro_long(number: i64) -> Vec<u8> {
    varint(((number << 1) ^ (number >> 63)).cast_unsigned())
}

/// Avro's encoding of a `string` or of `bytes`.
pub fn avro_bytes(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    let bytes = bytes.as_ref();
    [&avro_long(bytes.len().try_into().unwrap()), bytes].concat()
}
