//! The name by which a broker tells its clients apart.

use std::fmt;
use std::net::IpAddr;

/// Longer client ids and names of libraries are truncated.
const CLIENT_ID_BYTES_MAX: usize = 255;
const LIBRARY_BYTES_MAX: usize = 64;

/// The properties that the connections of a client share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientName {
    pub(super) user: Box<str>,
    pub(super) client_id: Box<str>,
    /// `None` only for the [sum of a user's other clients](Self::others_of).
    pub(super) address: Option<IpAddr>,
    pub(super) library: Box<str>,
}

impl ClientName {
    /// The user of connections that have ended before a required login.
    pub const NO_LOGIN: &str = "(no login)";

    pub fn new(user: &str, client_id: &str, address: IpAddr, library: &str) -> Self {
        Self {
            user: user.into(),
            client_id: truncated(client_id, CLIENT_ID_BYTES_MAX),
            address: Some(address.to_canonical()),
            library: truncated(library, LIBRARY_BYTES_MAX),
        }
    }

    /// Stands for the closed clients of a user that had to make room.
    pub(super) fn others_of(user: &str) -> Self {
        Self { user: user.into(), client_id: "(other)".into(), address: None, library: "".into() }
    }
}

impl fmt::Display for ClientName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} of user {:?}", self.client_id, self.user)?;
        self.address.map_or(Ok(()), |address| write!(f, " at {address}"))
    }
}

pub(super) fn truncated(text: &str, bytes_max: usize) -> Box<str> {
    text[..text.floor_char_boundary(bytes_max)].into()
}
