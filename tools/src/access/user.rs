//! `thalweg user`: adds and removes users, and changes their passwords and roles.

use clap::{Args, Subcommand};
use thalweg_client::access::{ADMIN, ANONYMOUS, Acl, AclFilter, check_user_name};
use thalweg_client::{AccessChange, Admin};
use thalweg_operations::access::{blocking, is_own_prefix};
use thalweg_operations::failure::Failure;

use super::can::CanArgs;
use super::change::{additions, alter, print_acls, removals};
use super::password::PasswordArgs;
use super::roles::RoleOptions;
use super::{resources, user_list};
use crate::confirm::confirm;
use crate::connect::Connect;
use crate::console::Console;
use crate::runtime::runtime;

const NO_ROLE: &str = "name a role: --write, --read, --group, --manage, --monitor or --admin";

/// The subcommands of `thalweg user`.
#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:\n  \
    thalweg user add billing --write orders --read 'payments.*'\n  \
    thalweg user grant billing --read refunds\n  \
    thalweg user can billing read refunds")]
pub(crate) enum UserCommand {
    /// Add a user with a password and roles; prints ready settings for its clients
    Add(AddArgs),
    /// List all users with their roles
    List(Connect),
    /// Give roles to a user, also to one that logs in with a certificate or token
    Grant(RoleArgs),
    /// Take roles from a user
    Revoke(RoleArgs),
    /// Show whether a user may do something, and the ACL that decides; exit code 1 if not
    Can(CanArgs),
    /// Set a new password; this closes the user's connections
    Password(NewPasswordArgs),
    /// Deny a user everything, whatever its roles; for certificates and tokens, which stay valid
    Block(Subject),
    /// Undo `block`
    Unblock(Subject),
    /// Remove a user with its password, ACLs and quotas
    Remove(RemoveArgs),
}

/// The user that a command is about, and the connection.
#[derive(Debug, Args)]
pub(crate) struct Subject {
    /// The user's name
    #[arg(value_parser = resources::user)]
    name: String,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg user add`.
#[derive(Debug, Args)]
pub(crate) struct AddArgs {
    #[command(flatten)]
    roles: RoleOptions,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    subject: Subject,
}

/// Options of `thalweg user grant` and `revoke`.
#[derive(Debug, Args)]
pub(crate) struct RoleArgs {
    #[command(flatten)]
    roles: RoleOptions,
    #[command(flatten)]
    subject: Subject,
}

/// Options of `thalweg user password`.
#[derive(Debug, Args)]
pub(crate) struct NewPasswordArgs {
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    subject: Subject,
}

/// Options of `thalweg user remove`.
#[derive(Debug, Args)]
pub(crate) struct RemoveArgs {
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    subject: Subject,
}

impl UserCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        runtime()?.block_on(async {
            match self {
                Self::Add(args) => add(args, console).await,
                Self::List(connect) => user_list::run(&connect, console).await,
                Self::Grant(args) => grant(args, console).await,
                Self::Revoke(args) => revoke(args, console).await,
                Self::Can(args) => args.run(console).await,
                Self::Password(args) => set_password(args, console).await,
                Self::Block(subject) => block(subject, console).await,
                Self::Unblock(subject) => unblock(subject, console).await,
                Self::Remove(args) => remove(args, console).await,
            }
        })
    }
}

impl Subject {
    /// Checks the name, and connects. Clients without a login can have ACLs, too.
    fn admin(&self) -> Result<Admin, Failure> {
        if self.name == ADMIN {
            return Err(Failure::usage(
                "user admin is built in and has all rights; its password is in the brokers' `access.admin_password_file`",
            ));
        }
        if self.name != ANONYMOUS {
            check_user_name(&self.name).map_err(|error| Failure::usage(error.to_string()))?;
        }
        Ok(self.connect.client()?.admin())
    }
}

async fn add(args: AddArgs, console: &mut Console) -> Result<(), Failure> {
    let (name, password) = (&args.subject.name, args.password.new_password()?);
    let (admin, connection) = (args.subject.admin()?, args.subject.connect.in_use()?);
    let acls = args.roles.named().granted(name);
    check_overlap(&admin, name, &acls).await?;
    let mut changes = additions(&acls);
    changes.insert(
        0,
        AccessChange::AddUser { user: name.clone(), password: password.as_str().into() },
    );
    alter(&admin, changes, console).await?;
    if acls.is_empty() {
        console.note("no role was given; `thalweg user grant` adds roles");
    }
    if !console.is_json() {
        console.line(&format!("added user {name}"))?;
        print_acls(console, name, "added", &acls)?;
    }
    args.password.hand_over(console, &connection, (name, &password), &acls)
}

/// Refuses a name if one user's groups and transactional ids, `NAME.*`, would include those of another user.
async fn check_overlap(admin: &Admin, name: &str, granted: &[Acl]) -> Result<(), Failure> {
    let (users, acls) =
        tokio::try_join!(admin.list_users(), admin.list_acls(AclFilter::default()))?;
    let mut others =
        users.iter().map(|it| it.name.as_str()).chain(acls.iter().map(|it| it.user.as_str()));
    let covers = |acl: &Acl, user: &str| user.starts_with(&acl.pattern.name) && is_own_prefix(acl);
    let covered = acls.iter().find(|acl| covers(acl, name)).map(|acl| (acl.user.as_str(), name));
    let covering = others.find(|other| granted.iter().any(|acl| covers(acl, other)));
    let Some((owner, other)) = covered.or(covering.map(|other| (name, other))) else {
        return Ok(());
    };
    Err(Failure::failed(format!(
        "the groups and transactional ids {owner}.* of user {owner} would include those of user {other}\n  hint: choose \
         another name, such as with - instead of the dot, or add single rights with `thalweg acl add`"
    )))
}

async fn grant(args: RoleArgs, console: &mut Console) -> Result<(), Failure> {
    let name = &args.subject.name;
    let acls = args.roles.named().granted(name);
    if acls.is_empty() {
        return Err(Failure::usage(NO_ROLE));
    }
    let admin = args.subject.admin()?;
    if acls.iter().any(is_own_prefix) {
        check_overlap(&admin, name, &acls).await?;
    }
    if name != ANONYMOUS && !admin.list_users().await?.iter().any(|user| user.name == *name) {
        console.note(&format!(
            "user {name} has no password, so the roles apply to certificates and tokens with this name"
        ));
    }
    alter(&admin, additions(&acls), console).await?;
    print_acls(console, name, "added", &acls)
}

async fn revoke(args: RoleArgs, console: &mut Console) -> Result<(), Failure> {
    let name = &args.subject.name;
    if args.roles.named().granted(name).is_empty() {
        return Err(Failure::usage(NO_ROLE));
    }
    let admin = args.subject.admin()?;
    let has = admin.list_acls(AclFilter::of_user(name)).await?;
    let acls = args.roles.named().revoked(name, &has).map_err(|missing| {
        Failure::failed(format!(
            "there is no ACL to {missing}, so nothing was changed\n  hint: `thalweg user list` shows the roles; \
             `thalweg acl add --deny` makes an exception from a wider one"
        ))
    })?;
    alter(&admin, removals(&acls), console).await?;
    print_acls(console, name, "removed", &acls)
}

async fn set_password(args: NewPasswordArgs, console: &mut Console) -> Result<(), Failure> {
    let (name, password) = (&args.subject.name, args.password.new_password()?);
    let (admin, connection) = (args.subject.admin()?, args.subject.connect.in_use()?);
    let acls = admin.list_acls(AclFilter::of_user(name)).await?;
    let change =
        AccessChange::SetPassword { user: name.clone(), password: password.as_str().into() };
    alter(&admin, vec![change], console).await?;
    if !console.is_json() {
        console.line(&format!("set the password of user {name}"))?;
    }
    args.password.hand_over(console, &connection, (name, &password), &acls)
}

async fn block(subject: Subject, console: &mut Console) -> Result<(), Failure> {
    let (admin, acls) = (subject.admin()?, blocking(&subject.name));
    if let Some(Acl { user, operation, pattern, .. }) = acls.first()
        && admin
            .explain_access(user, *operation, pattern.resource, &pattern.name, None)
            .await?
            .super_user
    {
        return Err(Failure::failed(format!(
            "no ACL can block user {user}: remove it from the brokers' `access.super_users` first"
        )));
    }
    alter(&admin, additions(&acls), console).await?;
    print_acls(console, &subject.name, "added", &acls)
}

async fn unblock(subject: Subject, console: &mut Console) -> Result<(), Failure> {
    let (admin, name) = (subject.admin()?, &subject.name);
    let has = admin.list_acls(AclFilter::of_user(name)).await?;
    let mut acls = blocking(name);
    acls.retain(|acl| has.contains(acl));
    if acls.is_empty() {
        return Err(Failure::failed(format!("user {name} is not blocked")));
    }
    alter(&admin, removals(&acls), console).await?;
    print_acls(console, name, "removed", &acls)
}

async fn remove(args: RemoveArgs, console: &mut Console) -> Result<(), Failure> {
    let (admin, name) = (args.subject.admin()?, &args.subject.name);
    let acls = admin.list_acls(AclFilter::of_user(name)).await?;
    if !args.yes {
        confirm(console, &format!("user {name} with its password, ACLs and quotas"), "user", name)?;
    }
    alter(&admin, vec![AccessChange::RemoveUser { user: name.clone() }], console).await?;
    if !console.is_json() {
        console.line(&format!("removed user {name}"))?;
    }
    print_acls(console, name, "removed", &acls)
}
