//! Changes a password while the former password keeps working, and ends that time early.

use super::wire::message;
use super::{Api, Request};
use crate::TimestampMs;
use crate::access::Secret;

message! {
    /// Sets a new password, and keeps the present one as the user's former password for a time.
    /// Both get the same salt, because SCRAM offers only one.
    ///
    /// A user has at most one former password. While it works, only the two passwords of the user
    /// are accepted here: the present one sets another end, and the former one swaps both. Any
    /// other gives `InvalidCredential`.
    ///
    /// Needs the right `alter` on the cluster, and a connection on which `AlterAccess` accepts a
    /// password.
    pub struct RotatePasswordRequest {
        /// A user that has a password.
        pub user: String,
        /// Its new password, in UTF-8.
        pub password: Secret,
        /// How long the former password works: 1 ms to seven days.
        pub keep_former_ms: u64,
    }

    /// The responding broker has the change.
    #[derive(Copy)]
    pub struct RotatePasswordResponse {
        /// The end of the former password; absent if the user had this password and no other.
        pub former_until: Option<TimestampMs>,
        /// As for `AlterAccess`.
        pub metadata_index: u64,
    }

    /// Ends a user's former password now, if there is one, and closes the connections that use it.
    /// Needs the right `alter` on the cluster.
    pub struct EndFormerPasswordRequest {
        /// A user that has a password.
        pub user: String,
    }

    /// The responding broker has the change.
    #[derive(Copy)]
    pub struct EndFormerPasswordResponse {
        /// As for `AlterAccess`.
        pub metadata_index: u64,
    }
}

impl Request for RotatePasswordRequest {
    const API: Api = Api::RotatePassword;
    type Response = RotatePasswordResponse;
}

impl Request for EndFormerPasswordRequest {
    const API: Api = Api::EndFormerPassword;
    type Response = EndFormerPasswordResponse;
}
