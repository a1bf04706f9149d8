//! The answer of a broker without access control.

use std::convert::Infallible;
use std::sync::Arc;

use thalweg_protocol::ErrorCode;

use crate::api::{Call, Context, Failure, Services, Started, Wait};

#[derive(Debug)]
pub(crate) struct Disabled;

impl Disabled {
    pub(crate) const MESSAGE: &str =
        "this broker has no access control: every client may do everything";
}

impl Call for Disabled {
    type Response = Infallible;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn begin(self, _: Arc<Services>, _: Context) -> Started<Infallible> {
        Started::Ready(Err(Failure::new(ErrorCode::SecurityDisabled, Self::MESSAGE)))
    }
}
