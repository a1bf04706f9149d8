//! `thalweg acl`: lists, adds and removes single ACLs.

use std::collections::BTreeSet;
use std::net::IpAddr;

use clap::{Args, Subcommand};
use thalweg_client::access::{Acl, AclFilter, Operation, PatternFilter, WILDCARD};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::runtime::runtime;
use thalweg_command::table::Table;
use thalweg_operations::access::{self, Restriction, pattern, shown};
use thalweg_operations::failure::Failure;

use super::change::{noted, print_acls};
use super::consent::ConsentArgs;
use super::resources::Resources;

/// The subcommands of `thalweg acl`.
#[derive(Debug, Subcommand)]
#[command(
    after_help = "A denial wins, and so does the lack of an ACL. `thalweg user grant` adds the ACLs of common \
    roles."
)]
pub(crate) enum AclCommand {
    /// List ACLs: all, those of a user, or those that apply to a resource
    List(AclListArgs),
    /// Add an ACL for each operation and resource
    Add(AclArgs),
    /// Remove the ACLs that `add` adds with the same arguments
    ///
    /// It fails if a named ACL does not exist, because a wider ACL may still give the same right.
    Remove(AclArgs),
}

/// Options of `thalweg acl list`.
#[derive(Debug, Args)]
pub(crate) struct AclListArgs {
    /// Only the ACLs that name this user; '*' names those for every user
    #[arg(value_name = "USER", value_parser = access::user_name)]
    name: Option<String>,
    #[command(flatten)]
    resources: Resources,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg acl add` and `remove`.
#[derive(Debug, Args)]
pub(crate) struct AclArgs {
    /// The user, or '*' for every user
    #[arg(value_name = "USER", value_parser = access::user_name)]
    name: String,
    /// Operations, separated by commas: all, read, write, create, delete, alter, describe,
    /// describe-configs, alter-configs
    #[arg(required = true, value_name = "OPERATION", value_delimiter = ',', value_parser = access::operation)]
    operations: Vec<Operation>,
    #[command(flatten)]
    resources: Resources,
    /// Deny instead of allow
    #[arg(long)]
    deny: bool,
    /// Only for clients with this address (default: every host)
    #[arg(long, value_name = "IP")]
    host: Option<IpAddr>,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    connect: Connect,
}

impl AclCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        match self {
            Self::List(args) => runtime.block_on(args.run(console)),
            Self::Add(args) => runtime.block_on(args.add(console)),
            Self::Remove(args) => runtime.block_on(args.remove(console)),
        }
    }
}

impl AclArgs {
    fn acls(&self) -> Result<Vec<Acl>, Failure> {
        let host = self.host.map_or_else(|| WILDCARD.to_owned(), |host| host.to_string());
        let mut acls = Vec::new();
        for (resource, name) in self.resources.names() {
            for &operation in &self.operations {
                let acl = if self.deny { Acl::deny } else { Acl::allow };
                let acl = acl(self.name.as_str(), operation, pattern(resource, &name));
                acls.push(Acl { host: host.clone(), ..acl });
            }
        }
        if acls.is_empty() {
            return Err(Failure::usage(
                "name a resource: --topic NAME, --group NAME, --transactional-id NAME or --cluster",
            ));
        }
        Ok(acls)
    }

    async fn add(self, console: &mut Console) -> Result<(), Failure> {
        let named = self.acls()?;
        let admin = self.connect.client()?.admin();
        self.consent.confirm(console, &admin, &self.name, Restriction::AddAcls(&named)).await?;
        let acls = noted(access::add_acls(&admin, named).await?, console);
        print_acls(console, &self.name, "added", &acls)
    }

    async fn remove(self, console: &mut Console) -> Result<(), Failure> {
        let named = self.acls()?;
        let admin = self.connect.client()?.admin();
        self.consent.confirm(console, &admin, &self.name, Restriction::RemoveAcls(&named)).await?;
        let acls = noted(access::remove_acls(&admin, &self.name, &named).await?, console);
        print_acls(console, &self.name, "removed", &acls)
    }
}

impl AclListArgs {
    fn filters(&self) -> Vec<AclFilter> {
        let of_user = AclFilter { user: self.name.clone(), ..AclFilter::default() };
        let filters = self.resources.names().into_iter().map(|(resource, name)| {
            // A prefix selects the ACLs that apply to all names with it.
            let name = Some(pattern(resource, &name).name);
            AclFilter {
                resource: Some(resource),
                name,
                pattern: PatternFilter::Match,
                ..of_user.clone()
            }
        });
        let filters: Vec<AclFilter> = filters.collect();
        if filters.is_empty() { vec![of_user] } else { filters }
    }

    async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let mut acls = BTreeSet::new();
        for filter in self.filters() {
            acls.extend(admin.list_acls(filter).await?);
        }
        let acls: Vec<Acl> = acls.into_iter().collect();
        if console.is_json() {
            return console.json(&shown(&acls));
        }
        if acls.is_empty() {
            console.note(
                "there are no such ACLs; `thalweg user grant` and `thalweg acl add` add some",
            );
            return Ok(());
        }
        let mut table =
            Table::new(&["user", "permission", "operation", "resource", "name", "host"]);
        for acl in shown(&acls) {
            let name = acl.typed_name();
            let cells: [&str; 6] =
                [&acl.user, acl.permission, acl.operation, acl.resource, &name, &acl.host];
            table.row(cells.map(str::to_owned));
        }
        Ok(console.table(&table)?)
    }
}
