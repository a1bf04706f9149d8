//! Lists users, ACLs and quotas, as this broker knows them.

use thalweg_cluster::Access;
use thalweg_protocol::TimestampMs;
use thalweg_protocol::access::{Acl, AclFilter, Operation, Quota, ScramHash};

use crate::api::in_pool::answer_all;
use crate::api::{Authorized, Call, Checked, Guard, Permit, Started};

/// The lists that the response is to have.
#[derive(Debug, Default)]
pub struct Request {
    pub users: bool,
    pub acls: Option<AclFilter>,
    pub quotas: bool,
}

/// Each list is sorted, and empty unless it was requested.
#[derive(Debug, Default)]
pub struct Response {
    pub users: Vec<User>,
    pub acls: Vec<Acl>,
    pub quotas: Vec<Quota>,
    /// The caller's user, and the groups of its token.
    pub caller: Vec<String>,
}

/// A user that has a password. Salts and keys are left out.
#[derive(Debug)]
pub struct User {
    pub name: String,
    /// The hash and the iterations of each credential.
    pub credentials: Vec<(ScramHash, u32)>,
    /// The end of its former password, if that still works.
    pub former_until: Option<TimestampMs>,
}

impl Call for Request {
    type Response = Response;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Response> {
        if self.quotas {
            guard.require_for_access(Operation::DescribeConfigs)?;
        }
        if !self.quotas || self.users || self.acls.is_some() {
            guard.require_for_access(Operation::Describe)?;
        }
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Response> {
        let access = services.metadata.image().access().clone();
        let item_count = access.user_count() + access.acls().len() + access.quotas().len();
        let caller = context.rights.identity().subject().names().map(String::from).collect();
        answer_all(services, item_count, move |services| {
            Ok(Response { caller, ..self.describe(&access, services.clock.wall()) })
        })
    }
}

impl Request {
    fn describe(&self, access: &Access, now: TimestampMs) -> Response {
        let mut response = Response::default();
        if self.users {
            response.users.extend(access.users().map(|(name, user)| {
                User {
                    name: name.to_owned(),
                    credentials: user
                        .credentials()
                        .iter()
                        .map(|credential| (credential.hash, credential.iterations))
                        .collect(),
                    former_until: user.former_password(now).map(|former| former.until),
                }
            }));
        }
        if let Some(filter) = &self.acls {
            response.acls.extend(access.acls().matching(filter).cloned());
            response.acls.sort_unstable();
        }
        if self.quotas {
            response.quotas.extend(access.quotas().iter());
        }
        response
    }
}
