//! `thalweg user can`: whether a user may do something, and the ACL that decides.

use std::net::IpAddr;

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::access::{ANONYMOUS, Operation, Pattern, ResourceKind};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::access::{self, ShownAcl};
use thalweg_operations::failure::Failure;

use super::resources::Resources;
use crate::complete;

/// Options of `thalweg user can`.
#[derive(Debug, Args)]
pub(crate) struct CanArgs {
    /// The user's name
    #[arg(value_parser = access::user_name)]
    name: String,
    /// The operation, such as read, write, create, delete, alter or describe
    #[arg(value_parser = access::operation)]
    operation: Operation,
    /// The topic, unless an option names another resource
    #[arg(value_name = "TOPIC", add = ArgValueCandidates::new(complete::topics))]
    plain_topic: Option<String>,
    #[command(flatten)]
    resources: Resources,
    /// A group that the user's token lists; may be repeated
    #[arg(long, value_name = "NAME", value_parser = access::token_group)]
    member_of: Vec<String>,
    /// The client's address (default: consider only ACLs for every host)
    #[arg(long, value_name = "IP")]
    host: Option<IpAddr>,
    #[command(flatten)]
    connect: Connect,
}

/// The decision in JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct AccessDecisionJson {
    allowed: bool,
    super_user: bool,
    /// The ACL that decides.
    acl: Option<ShownAcl>,
}

impl CanArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let mut named = self.resources.names();
        named.extend(self.plain_topic.map(|topic| (ResourceKind::Topic, topic)));
        let [(kind, resource)] = named.as_slice() else {
            return Err(Failure::usage(
                "name one resource: a topic, --group NAME, --transactional-id NAME or --cluster",
            ));
        };
        let user = &self.name;
        let operation = self.operation;
        let admin = self.connect.client()?.admin();
        let decision = admin
            .explain_access(user, &self.member_of, operation, *kind, resource, self.host)
            .await?;
        let allowed = decision.allowed;
        let super_user = decision.super_user;
        if console.is_json() {
            let acl = decision.acl.as_ref().map(ShownAcl::from);
            console.json(&AccessDecisionJson { allowed, super_user, acl })?;
        } else {
            let reason = match &decision.acl {
                _ if super_user => format!("user {user:?} is a super user"),
                Some(acl) => format!("an ACL says to {acl}"),
                None => {
                    let resource = Pattern::literal(*kind, resource);
                    format!("no ACL allows user {user:?} to {operation} {resource}")
                }
            };
            console
                .heading(&format!("{}: {reason}", if allowed { "allowed" } else { "denied" }))?;
        }
        if allowed {
            if user == ANONYMOUS && *kind == ResourceKind::Cluster {
                console.flush()?;
                console.note(
                    "note: requests about users, ACLs and quotas are still refused, because they need a login",
                );
            }
            return Ok(());
        }
        // The decision is that of `enforce`. A failure to learn the modes does not change it.
        let brokers = admin.security_status().await.unwrap_or_default();
        let mut modes = brokers.iter().filter_map(|broker| broker.status.as_ref().ok());
        if modes.any(|status| status.access_mode != "enforce") {
            console.flush()?;
            console.note(
                "note: brokers whose access.mode is not enforce still carry out such requests; \
                 `thalweg security status` shows the modes",
            );
        }
        Err(Failure::Logged(1))
    }
}
