//! Recognizes late requests that do not name their transaction.
//!
//! A client repeats a request on a new connection. The original may still arrive on the old
//! connection, where it would join or end the client's next transaction.

use thalweg_protocol::ProducerPair;

/// The number of a client's connection. A broker gives a higher number to each connection that it
/// accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionNumber(pub u64);

/// The newest connection that has used a pair of producer id and epoch. No record stores it,
/// because the numbers are those of one process.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NewestConnection(Option<(ProducerPair, ConnectionNumber)>);

impl NewestConnection {
    /// Whether the client has given up this connection, because it has used the pair on a newer
    /// connection.
    pub(crate) fn has_replaced(self, pair: ProducerPair, connection: ConnectionNumber) -> bool {
        self.0.is_some_and(|(known, newest)| known == pair && connection < newest)
    }

    /// Remembers a request. A late request of an earlier epoch changes nothing.
    pub(crate) fn note(&mut self, pair: ProducerPair, connection: ConnectionNumber) {
        let same_producer = self.0.filter(|(known, _)| known.id == pair.id);
        self.0 = same_producer.max(Some((pair, connection)));
    }
}
