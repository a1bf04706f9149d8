//! The fields that name roles, which the forms for a new user and for an existing user share.

use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::access::{self, Roles};

use crate::error::HttpError;
use crate::pages::command_line::CommandLine;
use crate::pages::form;

/// A form with roles. Lists of names have commas between them.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct RoleForm {
    /// Only in the form for a new user.
    pub(super) name: String,
    /// Only in the form for an existing user.
    pub(super) revoke: bool,
    write: String,
    read: String,
    group: String,
    manage: String,
    monitor: bool,
    admin: bool,
}

fn names(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|name| !name.is_empty())
}

impl RoleForm {
    pub(super) fn roles(&self) -> Result<Roles, HttpError> {
        let topics = |label: &str, list: &str| -> Result<Vec<String>, HttpError> {
            names(list).map(|name| form::required(label, name, access::topic_pattern)).collect()
        };
        Ok(Roles {
            write: topics("write", &self.write)?,
            read: topics("read", &self.read)?,
            group: names(&self.group).map(str::to_owned).collect(),
            manage: topics("manage", &self.manage)?,
            monitor: self.monitor,
            admin: self.admin,
        })
    }

    pub(super) fn command<'a>(&self, subcommand: &'static str, user: &'a str) -> CommandLine<'a> {
        let command = CommandLine::new(subcommand, user)
            .options("--write", names(&self.write))
            .options("--read", names(&self.read))
            .options("--group", names(&self.group))
            .options("--manage", names(&self.manage));
        let flags = [("--monitor", self.monitor), ("--admin", self.admin)];
        flags.iter().filter(|(_, is_set)| *is_set).fold(command, |it, (flag, _)| it.flag(flag))
    }

    pub(super) fn fields(&self) -> Html {
        let list = |name: &str, label: &str, value: &str, help: &str| {
            html! {
                label.field {
                    span { (label) }
                    input.mono id={ "role-" (name) } name=(name) value=(value) autocomplete="off";
                    small { (help) }
                }
            }
        };
        html! {
            div.fields {
                (list("write", "Write to the topics", &self.write, "Names or prefixes: orders, payments.*"))
                (list("read", "Read the topics", &self.read, "* stands for all topics"))
            }
            div.fields {
                (list("manage", "Manage the topics", &self.manage, "Create, change, delete and write to them. Consumers also need Read"))
                (list("group", "Read in the groups", &self.group, "By default the groups NAME and NAME.*"))
            }
            label.check {
                input type="checkbox" name="monitor" checked[self.monitor];
                "Monitor: see all topics, groups, settings and metrics, but no records"
            }
            label.check {
                input type="checkbox" name="admin" checked[self.admin];
                "Admin: do everything, including changes to users and rights"
            }
        }
    }
}
