//! `thalweg user`: adds and removes users, and changes their passwords and roles.

use std::time::Duration;

use clap::{Args, Subcommand};
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::Admin;
use thalweg_command::confirm::{agree, as_previewed};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::runtime::runtime;
use thalweg_command::table::Table;
use thalweg_operations::access;
use thalweg_operations::access::{
    NewPassword, Restriction, RestrictionPreview, Roles, topic_pattern,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;
use thalweg_units::timestamp;

use super::can::CanArgs;
use super::change::{noted, print_acls};
use super::consent::{ConsentArgs, in_words};
use super::password::PasswordArgs;
use crate::complete;

/// The subcommands of `thalweg user`.
#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Add a user with a password and roles; prints ready settings for its clients
    Add(AddArgs),
    /// List all users with their roles
    List(Connect),
    /// Give roles to a user, also of a certificate or token, or as Group:NAME to a group of tokens
    Grant(RoleArgs),
    /// Take roles from a user
    ///
    /// It keeps the ACLs that remaining roles need. It fails if the user lacks a named role,
    /// because a wider ACL may still give the same right.
    Revoke(RevokeArgs),
    /// Show whether a user may do something, and the ACL that decides; exit code 1 if not
    Can(CanArgs),
    /// Set a new password; without --keep-former, this closes the user's connections
    Password(NewPasswordArgs),
    /// Deny a user everything, whatever its roles; for certificates and tokens, which stay valid
    Block(BlockArgs),
    /// Undo `block`
    Unblock(UserArgs),
    /// Remove a user with its password, rights and quotas; a block and other denials stay
    Remove(RemoveArgs),
}

/// The user that a command is about, and the connection.
#[derive(Debug, Args)]
pub(crate) struct UserArgs {
    /// The user's name
    #[arg(value_parser = access::user_name)]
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
    subject: UserArgs,
}

/// Options of `thalweg user grant`.
#[derive(Debug, Args)]
pub(crate) struct RoleArgs {
    #[command(flatten)]
    roles: RoleOptions,
    #[command(flatten)]
    subject: UserArgs,
}

/// Options of `thalweg user revoke`.
#[derive(Debug, Args)]
pub(crate) struct RevokeArgs {
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    roles: RoleOptions,
    #[command(flatten)]
    subject: UserArgs,
}

/// Options of `thalweg user block`.
#[derive(Debug, Args)]
pub(crate) struct BlockArgs {
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    subject: UserArgs,
}

/// Options of `thalweg user password`.
#[derive(Debug, Args)]
pub(crate) struct NewPasswordArgs {
    /// Let the former password work for this time, such as 1d, and at most 7d, so that clients can
    /// move to the new one without an outage
    #[arg(long, value_name = "TIME", value_parser = values::duration_with_unit)]
    keep_former: Option<Duration>,
    /// Set no password, but end the former one now; this closes the connections that use it
    #[arg(long, conflicts_with_all = ["keep_former", "new_password_file", "settings_dir"])]
    end_former: bool,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    subject: UserArgs,
}

/// The result of `user password --end-former` in JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct EndedPassword<'a> {
    user: &'a str,
    /// False if the user had no former password that worked.
    ended: bool,
}

/// Options of `thalweg user remove`.
#[derive(Debug, Args)]
pub(crate) struct RemoveArgs {
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    subject: UserArgs,
}

const ROLES_HEADING: &str = "Roles";

/// The roles on the command line.
#[derive(Clone, Debug, Args)]
struct RoleOptions {
    /// Write to a topic, and create it; 'payments.*' stands for all with this prefix and '*' for
    /// all, without the right to create
    #[arg(long, value_name = "TOPIC", value_parser = topic_pattern, help_heading = ROLES_HEADING, add = ArgValueCandidates::new(complete::topics))]
    write: Vec<String>,
    /// Read a topic, in the groups NAME and NAME.* or those of --group
    #[arg(long, value_name = "TOPIC", value_parser = topic_pattern, help_heading = ROLES_HEADING, add = ArgValueCandidates::new(complete::topics))]
    read: Vec<String>,
    /// Read in this consumer group, or in all with a prefix
    #[arg(long, value_name = "GROUP", help_heading = ROLES_HEADING, add = ArgValueCandidates::new(complete::groups))]
    group: Vec<String>,
    /// Create, change and delete a topic, and write to it; consuming it in a group also needs
    /// --read or --group
    #[arg(long, value_name = "TOPIC", value_parser = topic_pattern, help_heading = ROLES_HEADING, add = ArgValueCandidates::new(complete::topics))]
    manage: Vec<String>,
    /// See all topics, groups, settings and metrics, but no records
    #[arg(long, help_heading = ROLES_HEADING)]
    monitor: bool,
    /// Do everything, including changes to users and rights
    #[arg(long, help_heading = ROLES_HEADING)]
    admin: bool,
}

impl RoleOptions {
    fn named(&self) -> Roles {
        let Self { write, read, group, manage, monitor, admin } = self.clone();
        Roles { write, read, group, manage, monitor, admin }
    }
}

impl UserCommand {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        match self {
            Self::Add(args) => runtime.block_on(add(args, console)),
            Self::List(connect) => runtime.block_on(list(&connect, console)),
            Self::Grant(args) => runtime.block_on(grant(args, console)),
            Self::Revoke(args) => runtime.block_on(revoke(args, console)),
            Self::Can(args) => runtime.block_on(args.run(console)),
            Self::Password(args) if args.end_former => {
                runtime.block_on(end_former_password(&args, console))
            }
            Self::Password(args) => runtime.block_on(set_password(args, console)),
            Self::Block(args) => runtime.block_on(block(args, console)),
            Self::Unblock(subject) => runtime.block_on(unblock(subject, console)),
            Self::Remove(args) => runtime.block_on(remove(args, console)),
        }
    }
}

impl UserArgs {
    /// Reports a wrong name before a password or a confirmation is asked for.
    fn admin(&self) -> Result<Admin, Failure> {
        access::check_changeable(&self.name)?;
        Ok(self.connect.client()?.admin())
    }
}

async fn add(args: AddArgs, console: &mut Console) -> Result<(), Failure> {
    let name = &args.subject.name;
    let password = args.password.new_password()?;
    let admin = args.subject.admin()?;
    let connection = args.subject.connect.in_use()?;
    let added = access::add_user(&admin, name, &password, &args.roles.named()).await?;
    let acls = noted(added, console);
    if !console.is_json() {
        console.heading(&format!("added user {name}"))?;
        print_acls(console, name, "added", &acls)?;
    }
    args.password.hand_over(console, &connection, (name, &password), &acls, None)
}

async fn grant(args: RoleArgs, console: &mut Console) -> Result<(), Failure> {
    let admin = args.subject.admin()?;
    let name = &args.subject.name;
    let acls = noted(access::grant(&admin, name, &args.roles.named()).await?, console);
    print_acls(console, name, "added", &acls)
}

async fn revoke(args: RevokeArgs, console: &mut Console) -> Result<(), Failure> {
    let admin = args.subject.admin()?;
    let name = &args.subject.name;
    let roles = args.roles.named();
    args.consent.confirm(console, &admin, name, Restriction::Revoke(&roles)).await?;
    let acls = noted(access::revoke(&admin, name, &roles).await?, console);
    print_acls(console, name, "removed", &acls)
}

async fn set_password(args: NewPasswordArgs, console: &mut Console) -> Result<(), Failure> {
    let name = &args.subject.name;
    let password = args.password.new_password()?;
    let admin = args.subject.admin()?;
    let connection = args.subject.connect.in_use()?;
    if args.keep_former.is_none() {
        args.consent.confirm(console, &admin, name, Restriction::ReplacePassword).await?;
    }
    let changed = access::set_password(&admin, name, &password, args.keep_former).await?;
    let NewPassword { acls, former_until } = noted(changed, console);
    if !console.is_json() {
        console.heading(&format!("set the password of user {name}"))?;
        if let Some(until) = former_until {
            console
                .line(&format!("the former password works until {}", timestamp::print(until)))?;
            let word = values::shell_word(name);
            console
                .note(&format!("`thalweg client list {word} --former-password` shows who uses it"));
        }
    }
    args.password.hand_over(console, &connection, (name, &password), &acls, former_until)
}

async fn end_former_password(args: &NewPasswordArgs, console: &mut Console) -> Result<(), Failure> {
    let admin = args.subject.admin()?;
    let user = &args.subject.name;
    args.consent.confirm(console, &admin, user, Restriction::EndFormerPassword).await?;
    let ended = noted(access::end_former_password(&admin, user).await?, console);
    if console.is_json() {
        return console.json(&EndedPassword { user, ended });
    }
    Ok(console.heading(&if ended {
        format!("ended the former password of user {user}")
    } else {
        format!("user {user} has no former password")
    })?)
}

async fn block(args: BlockArgs, console: &mut Console) -> Result<(), Failure> {
    let admin = args.subject.admin()?;
    let name = &args.subject.name;
    args.consent.confirm(console, &admin, name, Restriction::Block).await?;
    let acls = noted(access::block(&admin, name).await?, console);
    print_acls(console, name, "added", &acls)
}

async fn unblock(subject: UserArgs, console: &mut Console) -> Result<(), Failure> {
    let acls = noted(access::unblock(&subject.admin()?, &subject.name).await?, console);
    print_acls(console, &subject.name, "removed", &acls)
}

async fn remove(args: RemoveArgs, console: &mut Console) -> Result<(), Failure> {
    let admin = args.subject.admin()?;
    let name = &args.subject.name;
    if !args.yes {
        let preview = || Restriction::RemoveUser.preview(&admin, name);
        let ask = |preview: &RestrictionPreview| agree(console, &in_words(preview), "user", name);
        as_previewed(console, preview().await?, preview, ask).await?;
    }
    let acls = noted(access::remove_user(&admin, name).await?, console);
    if !console.is_json() {
        console.heading(&format!("removed user {name}"))?;
    }
    print_acls(console, name, "removed", &acls)
}

/// Prints all users that have a password or an ACL.
async fn list(connect: &Connect, console: &mut Console) -> Result<(), Failure> {
    let users = access::users(&connect.client()?.admin()).await?;
    if console.is_json() {
        return console.json(&users);
    }
    if users.is_empty() {
        console.note("there are no users besides admin yet; `thalweg user add NAME` adds one");
        return Ok(());
    }
    let mut table = Table::new(&["user", "login", "~roles"]);
    for user in &users {
        table.row([user.user.clone(), user.login(), user.roles.join("; ")]);
    }
    Ok(console.table(&table)?)
}
