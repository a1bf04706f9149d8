//! The client of a member, for both kinds of groups.

/// The client of a member. Descriptions show it, and classic groups recognise a replaced member by
/// it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct ClientInfo {
    /// The client's name, from its handshake.
    pub name: String,
    /// Its address.
    pub host: String,
}
