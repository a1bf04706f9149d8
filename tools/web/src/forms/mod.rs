//! Makes each form of the console act once, however often a browser sends it.
//!
//! Each page gives its forms a random token. The sender, the token, the address and the fields
//! identify a submission, whose result is kept in memory. The same submission gets that result
//! again, also while the first is still running, and a late repetition is told so.
//! `/results/ID` shows the result to the same sender.
//!
//! Never decides what a form does. A request without a token comes from no page, and always runs.

mod once;
mod results;
mod sent;

pub(crate) use once::{act_once, result_route};
pub(crate) use results::{FormResults, ResultFooter};
pub(crate) use sent::{PREVIEWED_FIELD, SentForm, with_token};
