//! The vocabulary of access control: users and their credentials, ACLs and quotas.
//!
//! Owns their types, their limits and the checks of single values, for both protocols, the metadata
//! and the client. Names and numbers are Kafka's. Never decides whether a request is allowed.
//!
//! ```
//! use thalweg_protocol::access::{Acl, AclFilter, Operation, Pattern, ResourceKind};
//!
//! let payments = Pattern::prefixed(ResourceKind::Topic, "payments.");
//! let acl = Acl::allow("billing", Operation::Read, payments);
//! assert!(acl.pattern.matches(ResourceKind::Topic, "payments.cards"));
//! assert!(AclFilter::of_user("billing").matches(&acl));
//! ```

mod acl;
mod choices;
mod credential;
mod error;
mod filter;
mod name;
mod operation;
mod quota;
mod secret;

pub use acl::{Acl, Pattern, PatternKind, Permission};
pub use credential::{ScramCredential, ScramHash};
pub use error::AccessError;
pub use filter::{AclFilter, PatternFilter};
pub use name::{
    ADMIN, ANONYMOUS, CLUSTER_NAME, HTTP_CLIENT_ID, NAME_BYTES_MAX, TOKEN_GROUP_PREFIX, WILDCARD,
    check_user_name,
};
pub use operation::{Operation, ResourceKind};
pub use quota::{Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue};
pub use secret::Secret;
