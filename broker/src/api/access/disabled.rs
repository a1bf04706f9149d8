//! The answer of a broker without access control.

use std::convert::Infallible;
use std::sync::Arc;

use thalweg_protocol::ErrorCode;

use crate::api::{
    Call, Checked, Context, Failure, Guard, Permit, Services, Started, Verdict, Wait,
};

#[derive(Debug)]
pub(crate) struct Disabled;

impl Disabled {
    pub(crate) const MESSAGE: &str =
        "this broker has no access control: every client may do everything";
}

impl Call for Disabled {
    type Response = Infallible;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, _: &Guard<'_>) -> Verdict<Infallible> {
        Ok(Permit::whole())
    }

    fn begin(self, _: Arc<Services>, _: Context, _: Checked<Self>) -> Started<Infallible> {
        Started::Ready(Err(Failure::new(ErrorCode::SecurityDisabled, Self::MESSAGE)))
    }
}
