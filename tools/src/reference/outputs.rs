//! The type that each command prints as JSON.

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::Value;
use thalweg_operations::{
    Warned, access, cluster, erase, find, groups, migration, publish, queues, read, remote,
    schemas, topics, transactions, trash,
};

use super::commands;
use crate::migrate::back::PartitionList;

/// The exporter is another program, whose page describes its JSON.
const WITHOUT_JSON: [&str; 3] = ["work", "completions", "export"];

pub(super) struct DocumentedOutput {
    pub(super) commands: &'static [&'static str],
    pub(super) schema: Value,
    pub(super) note: Option<&'static str>,
}

impl DocumentedOutput {
    fn note(self, note: &'static str) -> Self {
        Self { note: Some(note), ..self }
    }
}

fn output<T: JsonSchema>(commands: &'static [&'static str]) -> DocumentedOutput {
    described(SchemaGenerator::into_root_schema_for::<T>, commands)
}

/// Like [`output`], for a type that is private to another package.
fn described(
    describe: fn(SchemaGenerator) -> Schema,
    commands: &'static [&'static str],
) -> DocumentedOutput {
    let mut settings = SchemaSettings::draft2020_12().for_serialize();
    settings.inline_subschemas = true;
    let schema = describe(settings.into_generator()).to_value();
    DocumentedOutput { commands, schema, note: None }
}

/// The outputs under the headings of the page.
#[rustfmt::skip]
#[expect(clippy::too_many_lines, reason = "a flat table")]
pub(super) fn all() -> Vec<(&'static str, Vec<DocumentedOutput>)> {
    vec![
        ("Topics", vec![
            output::<topics::TopicCreation>(&["topic create"]).note("A line for each topic."),
            output::<Vec<topics::ListedTopic>>(&["topic list"]),
            output::<topics::TopicDescription>(&["topic describe"]),
            output::<topics::TopicDone>(&["topic alter"]).note("A line for each topic."),
            output::<topics::TopicDeletion>(&["topic delete"]).note("A line for each topic."),
            output::<crate::topic::apply::ApplyJson<'_>>(&["topic apply"]),
            output::<Vec<topics::NewStart>>(&["topic delete-records"]),
            output::<Vec<crate::topic::compact::CompactionRow>>(&["topic compact"]),
            output::<Vec<trash::TrashEntry>>(&["trash list"]),
            output::<trash::RestoredTopic>(&["trash restore"]).note("A line for each topic."),
            output::<trash::TrashEntry>(&["trash purge"]).note("A line for each topic."),
        ]),
        ("Records", vec![
            output::<publish::Published>(&["produce"]),
            output::<read::JsonRecord<'_>>(&["consume"])
                .note("A line for each record, as `produce --format json` reads it."),
        ]),
        ("Searches", vec![
            output::<find::Line<'_>>(&["find"])
                .note("A line for each hit, the progress at most once a second, and a line at the end. Output without that last line is incomplete."),
            output::<erase::ErasureReport>(&["erase"]),
            output::<Vec<publish::Republished>>(&["republish"]),
        ]),
        ("Schemas", vec![
            output::<Vec<schemas::SubjectSummary>>(&["schema list"])
                .note("Each subject has its latest version."),
            output::<schemas::ShownVersion>(&["schema show"]),
            output::<schemas::Added>(&["schema add"])
                .note("A line for each import, and then for the file."),
            output::<schemas::CompatibilityReport>(&["schema check"])
                .note("A line for each import, and then for the file."),
            output::<schemas::SubjectSettings>(&["schema set"]),
            output::<schemas::Deleted>(&["schema delete"]),
            output::<schemas::ImportReport>(&["schema import"]),
        ]),
        ("Groups", vec![
            output::<Vec<groups::GroupSummary>>(&["group list", "queue list"]),
            output::<groups::GroupDescription>(&["group describe", "queue describe"])
                .note("A line for each group."),
            output::<Warned<groups::ResetPlan>>(&["group reset"]),
            output::<groups::GroupDone>(&["group delete", "group delete-offsets", "queue delete"]),
            output::<groups::AlteredGroup>(&["group alter"]),
            output::<groups::Pruning>(&["group prune"]),
        ]),
        ("Queues", vec![
            output::<queues::QueueDone>(&["queue create", "queue alter"]),
            output::<queues::QueuePause>(&["queue pause", "queue resume"]),
            output::<queues::JobListing>(&["queue jobs"]),
            output::<queues::ChangedJobs>(&["queue retry", "queue skip"]),
            output::<queues::LetterListing>(&["queue letters"]),
            output::<queues::RedriveReport>(&["queue redrive"]),
        ]),
        ("Transactions", vec![
            output::<Vec<transactions::ShownTransaction>>(&["transaction list"])
                .note("The oldest transaction is the first."),
            output::<transactions::ShownTransaction>(&["transaction describe"]),
            output::<crate::transaction::abort::Aborted<'_>>(&["transaction abort"]),
        ]),
        ("Brokers", vec![
            output::<crate::serve::BrokerAnnouncement>(&["serve"]).note("A line when the broker is ready."),
            output::<crate::ready::Readiness>(&["ready"]),
            output::<crate::web_console::ConsoleAnnouncement>(&["console"])
                .note("A line when the console is ready."),
            output::<Vec<thalweg_operations::clients::ShownClient>>(&["client list"]),
            output::<crate::top::once::TopJson<'_>>(&["top"]),
        ]),
        ("Clusters", vec![
            output::<cluster::ClusterStatus>(&["cluster status"]),
            output::<cluster::BrokerDescription>(&["cluster broker"]),
            output::<cluster::DiskList>(&["cluster disks"]),
            output::<crate::cluster::check::CheckJson<'_>>(&["cluster check"]),
            output::<crate::cluster::report::WrittenReport<'_>>(&["cluster report"]),
            output::<Vec<crate::cluster::set::ShownSetting<'_>>>(&["cluster set"])
                .note("All settings, after the changes."),
            output::<Vec<crate::cluster::log_level::ShownLogLevel>>(&["cluster log-level"])
                .note("The brokers that have answered."),
            output::<crate::cluster::moves::start::MoveReport<'_>>(&["cluster move"]),
            output::<cluster::MoveList>(&["cluster moves"]),
            output::<crate::cluster::moves::drain::DrainReport>(&["cluster drain"]),
            output::<crate::cluster::moves::disks::DiskChange<'_>>(&["cluster move-disk", "cluster drain-disk"]),
            output::<crate::cluster::moves::disks::DiskMoveList>(&["cluster disk-moves"]),
            output::<crate::cluster::moves::retire::Retired>(&["cluster retire"]),
            output::<crate::cluster::elect::ElectionJson<'_>>(&["cluster elect"]),
            output::<crate::cluster::rebuild::RebuildJson>(&["cluster rebuild"]),
            output::<crate::cluster::remove::RemovalJson<'_>>(&["cluster remove"]),
            output::<crate::cluster::voters::VotersJson<'_>>(&["cluster voters"]),
            output::<crate::cluster::resume_expiry::Resumption>(&["cluster resume-expiry"]),
            output::<Vec<crate::cluster::stray::StrayJson<'_>>>(&["cluster stray"]),
            output::<crate::cluster::upgrade::UpgradeReport>(&["cluster upgrade"]),
            output::<crate::cluster::recover::RecoveryJson>(&["cluster recover"]),
        ]),
        ("Tiered storage", vec![
            output::<remote::StoreStatus>(&["remote status"]),
            output::<remote::Verification>(&["remote verify"]),
            output::<remote::Catalogs>(&["remote catalogs"]),
            output::<remote::Attachment>(&["remote attach"]),
        ]),
        ("Mirrors", vec![
            output::<migration::MigrationStatus>(&["migrate status", "migrate"])
                .note("A copier that follows prints a line each minute."),
            output::<thalweg_migration::Preview>(&["migrate --dry-run"]),
            output::<thalweg_migration::Verified>(&["migrate verify"])
                .note("The numbers count the things that are equal."),
            output::<thalweg_migration::Promoted>(&["migrate promote"]),
            output::<thalweg_migration::Rescued>(&["migrate rescue"]),
            output::<crate::migrate::forget::ForgottenTopics>(&["migrate forget"]),
            output::<crate::migrate::back::TopicList<'_>>(&["migrate back topics"]),
            output::<PartitionList<'_, thalweg_migration::Returning>>(&["migrate back starts"]),
            output::<PartitionList<'_, thalweg_migration::Returned>>(&["migrate back check"]),
            output::<PartitionList<'_, thalweg_migration::Position>>(&["migrate back group"])
                .note("The offsets are those in the source."),
        ]),
        ("Backups", vec![
            output::<crate::backup::summary::BackupSummary>(&["backup create", "backup verify", "backup restore"]),
            output::<Vec<crate::backup::list::ListedState>>(&["backup list"]),
        ]),
        ("Security", vec![
            output::<crate::security::init::Created>(&["security init"]),
            output::<crate::security::cert::Issued<'_>>(&["security cert"])
                .note("A line for each certificate."),
            output::<crate::security::status::SecurityReport<'_>>(&["security status"]),
            output::<crate::access::password::WithPassword<'_>>(&["user add", "user password"]),
            output::<crate::access::user::EndedPassword<'_>>(&["user password --end-former"]),
            output::<crate::access::change::Changed<'_>>(&["user grant", "user revoke", "user block", "user unblock", "user remove", "acl add", "acl remove"]),
            output::<Vec<access::ListedUser>>(&["user list"]),
            output::<crate::access::can::AccessDecisionJson>(&["user can"]),
            output::<Vec<access::ShownAcl>>(&["acl list"]),
            output::<Vec<access::ShownQuota<'_>>>(&["quota list", "quota set", "quota remove"]),
        ]),
        ("Connections", vec![
            output::<Vec<crate::context_command::ContextJson<'_>>>(&["context list", "context add", "context use", "context remove"]),
        ]),
        ("Files", vec![
            output::<crate::log::findings::FileFindings>(&["log verify"]),
            output::<crate::log::item::DumpItem>(&["log dump"])
                .note("A line for each item in the files."),
        ]),
        ("Measurements", vec![
            described(thalweg_bench::json_schema::workload, &["bench produce", "bench consume", "bench end-to-end", "bench mixed"])
                .note("A line for each rate."),
            described(thalweg_bench::json_schema::figures, &["bench groups", "bench queue", "bench transactions"]),
            described(thalweg_bench::json_schema::machine, &["bench machine"]),
            described(thalweg_bench::json_schema::comparison, &["bench plot"])
                .note("A line for each series."),
            described(thalweg_demo::json_schema::one_broker, &["demo"]),
            described(thalweg_demo::json_schema::cluster, &["demo --brokers 3"]),
            described(thalweg_demo::json_schema::explore, &["demo --console"]),
        ]),
    ]
}

#[test]
fn every_command_has_its_output() {
    let outputs = all().into_iter().flat_map(|(_, outputs)| outputs);
    let mut listed = WITHOUT_JSON.to_vec();
    listed.extend(outputs.flat_map(|output| output.commands));
    for (name, command) in commands::all() {
        assert!(command.has_subcommands() || listed.contains(&name.as_str()), "{name} is missing");
    }
}
