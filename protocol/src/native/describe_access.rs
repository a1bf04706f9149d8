//! Lists users, ACLs and quotas.

use super::wire::message;
use super::{Api, Request};
use crate::TimestampMs;
use crate::access::{Acl, AclFilter, Quota, ScramHash};

message! {
    /// Lists users, ACLs and quotas. Users and ACLs need the right `describe` on the cluster, and
    /// quotas need `describe-configs`.
    pub struct DescribeAccessRequest {
        /// Whether to list the users that have a password.
        pub users: bool,
        /// The ACLs to list.
        pub acls: Option<AclFilter>,
        /// Whether to list the quotas.
        pub quotas: bool,
    }

    /// The lists, each sorted, as the responding broker knows them.
    pub struct DescribeAccessResponse {
        /// The users, by name.
        pub users: Vec<DescribedUser>,
        /// The ACLs, by user.
        pub acls: Vec<Acl>,
        /// The quotas, by entity.
        pub quotas: Vec<Quota>,
        /// The listed users whose former password still works.
        pub former_passwords: Vec<DescribedFormerPassword>,
        /// The names whose ACLs apply to the caller, besides `*`: its user, and the groups of its
        /// token.
        pub caller: Vec<String>,
    }

    /// A user that has a password.
    pub struct DescribedUser {
        /// Its name.
        pub name: String,
        /// The stored forms of its password.
        pub credentials: Vec<DescribedCredential>,
    }

    /// A password that still works for a time after a change.
    pub struct DescribedFormerPassword {
        /// Its user.
        pub user: String,
        /// Its end.
        pub until: TimestampMs,
    }

    /// The public part of a credential.
    #[derive(Copy)]
    pub struct DescribedCredential {
        /// 1 SCRAM-SHA-256, 2 SCRAM-SHA-512.
        pub hash: ScramHash,
        /// The rounds of PBKDF2.
        pub iterations: u32,
    }
}

impl Request for DescribeAccessRequest {
    const API: Api = Api::DescribeAccess;
    type Response = DescribeAccessResponse;
}
