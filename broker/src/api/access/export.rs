//! Copies users, ACLs and quotas for a backup. This is the only response with the salts and keys of passwords.

use std::sync::Arc;

use thalweg_protocol::ErrorCode;
use thalweg_protocol::access::Secret;

use crate::api::{
    Call, Checked, Context, Failure, Guard, Permit, Services, Started, Verdict, Wait,
};
use crate::cluster::ExportedAccess;

#[derive(Debug)]
pub(crate) struct Request;

impl Call for Request {
    type Response = Secret;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Secret> {
        guard.require_for_keys()?;
        Ok(Permit::whole())
    }

    fn begin(self, services: Arc<Services>, context: Context, _: Checked<Self>) -> Started<Secret> {
        let refusal = (!context.is_confidential).then_some("the connection has no TLS");
        context.rights.audit_export(context.request, refusal);
        if refusal.is_some() {
            let message = "the keys of passwords are not sent over a connection without TLS; \
                connect with TLS, or set access.allow_cleartext on the broker";
            return Started::Ready(Err(Failure::new(ErrorCode::TlsRequired, message)));
        }
        let (image, pool) = (services.metadata.image(), services.reads.clone());
        let export = move || ExportedAccess::of(&image).encode();
        Started::pending(async move { Ok(pool.run(export).await) })
    }
}
