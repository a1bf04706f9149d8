//! Whether a user may do something while access is enforced, and why.

use std::net::IpAddr;
use std::sync::Arc;

use thalweg_protocol::ErrorCode;
use thalweg_protocol::access::{Acl, Operation, ResourceKind};

use crate::api::{
    Call, Checked, Context, Failure, Guard, Permit, Services, Started, Verdict, Wait,
};
use crate::cluster::Decision;

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) user: String,
    /// The client's IP address; without it, only ACLs for every host apply.
    pub(crate) host: Option<String>,
    pub(crate) operation: Operation,
    pub(crate) resource: ResourceKind,
    pub(crate) name: String,
}

#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) is_allowed: bool,
    pub(crate) is_super_user: bool,
    /// The ACL that decides, if one does.
    pub(crate) acl: Option<Acl>,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Response> {
        guard.require_for_access(Operation::Describe)?;
        Ok(Permit::whole())
    }

    fn begin(self, services: Arc<Services>, _: Context, _: Checked<Self>) -> Started<Response> {
        Started::Ready(self.explain(&services))
    }
}

impl Request {
    fn explain(self, services: &Services) -> Result<Response, Failure> {
        let Self { user, host, operation, resource, name } = self;
        let address = host.as_deref().map(parse_address).transpose()?;
        let image = services.metadata.image();
        let authorizer = &services.auth.authorizer;
        let decision = authorizer.explain(&image, &user, address, operation, resource, &name);
        Ok(Response {
            is_allowed: decision.is_none_or(Decision::is_allowed),
            is_super_user: decision.is_none(),
            acl: decision.and_then(Decision::rule).cloned(),
        })
    }
}

fn parse_address(host: &str) -> Result<IpAddr, Failure> {
    host.parse().map_err(|_| {
        let message = format!("expected an IP address as the host, not {host:?}");
        Failure::new(ErrorCode::InvalidRequest, message)
    })
}
