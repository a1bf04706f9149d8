//! The client of a member, for both kinds of groups.

/// The client of a member. Only shown in descriptions.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ClientInfo {
    /// The client's name, from its handshake.
    pub name: String,
    /// Its address.
    pub host: String,
}
