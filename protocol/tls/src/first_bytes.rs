//! Tells TLS from a plain protocol by the first bytes of a connection.

/// The first byte that a TLS client sends. Neither protocol of the broker begins with it.
pub const FIRST_BYTE: u8 = 0x16;

/// The fatal alert `unexpected_message`. A port sends it to a client of the wrong kind: a TLS
/// client then reports `Cause::NotTls`, and a plain client finds [`is_tls_record`] true.
pub const REFUSAL: [u8; 7] = [0x15, 3, 3, 0, 2, 2, 10];

/// Whether a reply begins with an alert or a handshake record of TLS.
pub fn is_tls_record(first: &[u8]) -> bool {
    matches!(first, [0x15 | FIRST_BYTE, 3, ..])
}
