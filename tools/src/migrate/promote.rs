//! `thalweg migrate promote`: turns mirrors, the read-only copies of a source cluster's topics,
//! into writable topics.
//!
//! A planned cut-over first copies the last records and offsets. A failover (`--force`) does not
//! contact the source, and loses the records that are not copied.

use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::Admin;
use thalweg_command::confirm::{as_previewed, ask};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::stderr;
use thalweg_migration::{
    Choice, NamePattern, Notes, PromoteOptions, Promoted, WantedTopics, choose_mirrors, fail_over,
    promote, promotion_risks,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::migration::MirrorStatus;
use thalweg_operations::{Fingerprint, Preview, values};
use thalweg_verdicts::Code;
use thalweg_verdicts::table;

use super::options::{SourceArgs, with_copiers};
use crate::accept::{Accept, HasCodes};
use crate::complete;

/// The most topics that a message names.
const NAMED_MAX: usize = 5;

/// Options of `thalweg migrate promote`.
#[derive(Debug, Args)]
#[command(
    after_help = "Move the consumers of the topics first, and stop their producers. The command \
    then copies the last records and offsets, and promotes only if nothing would be lost.\n\
    A promotion cannot be undone."
)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches of a command")]
pub(super) struct PromoteArgs {
    /// The mirrors to promote
    #[arg(value_name = "TOPIC", required_unless_present_any = ["all", "patterns"], add = ArgValueCandidates::new(complete::topics))]
    topics: Vec<String>,
    /// Also the mirrors whose whole name matches this regular expression; repeat the option for
    /// several
    #[arg(long = "topic", value_name = "PATTERN", value_parser = NamePattern::parse)]
    patterns: Vec<NamePattern>,
    /// Promote all mirrors, unless a topic of the source is neither copied nor excluded
    #[arg(long, conflicts_with_all = ["topics", "patterns"])]
    all: bool,
    /// Leave the topics behind whose whole name matches this regular expression; repeat the option
    /// for several
    #[arg(long = "exclude", value_name = "PATTERN", value_parser = NamePattern::parse)]
    excluded: Vec<NamePattern>,
    /// Promote although the source's brokers cannot prove where their logs end
    #[arg(long, conflicts_with = "force")]
    accept_unproven: bool,
    /// Fail over: promote at once, without asking the source, and lose the records that are not
    /// copied
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    accept: Accept<Self>,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    /// How long to wait until nothing would be lost
    #[arg(long, value_name = "TIME", default_value = "2min", value_parser = values::duration_with_unit)]
    wait: Duration,
    /// Promote although this group still has members in the source, or other offsets there; repeat
    /// the option for several
    #[arg(long = "exclude-group", value_name = "NAME")]
    excluded_groups: Vec<String>,
    #[command(flatten)]
    connect: Connect,
    #[command(flatten)]
    source: SourceArgs,
}

impl HasCodes for PromoteArgs {
    const CODES: &'static [&'static Code] = table::promote::ALL;
    const SHARED_CODES: &'static [&'static Code] = table::verify::ALL;
}

impl PromoteArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let options = [("--force", self.force), ("--accept-unproven", self.accept_unproven)];
        let given = self.accept.with_options(&options);
        let mut source = None;
        if !table::promote::FAILOVER.is_accepted(&given) {
            let instead = "; if it is lost, fail over with --force";
            source = Some(self.source.connect(self.connect.timeout, instead).await?);
        }
        let admin = self.connect.client()?.admin();
        let notes = Notes::new(stderr::note);
        let wanted =
            WantedTopics { names: self.topics, patterns: self.patterns, excluded: self.excluded };
        let choose = || choose_mirrors(&admin, source.as_ref(), &wanted, &notes);
        let mirrors = if self.yes {
            choose().await?
        } else {
            let plan = || async { PromotionPlan::of(&admin, choose().await?, &given).await };
            let first = plan().await?;
            as_previewed(console, first, plan, |it| it.confirm(console)).await?.mirrors
        };
        let mut announced = Vec::new();
        if mirrors.is_empty() {
            console.note("no mirror is left to promote");
        } else if self.yes && !console.is_json() {
            announced = promotion_risks(&admin, &mirrors, &given).await?;
            for warning in &announced {
                console.note(&format!("warning: {warning}"));
            }
        }
        let promoted = if let Some(source) = &source {
            let choice = Choice { excluded_groups: self.excluded_groups, ..Choice::default() };
            let scope = with_copiers(choice, &admin, source).await?;
            let options = PromoteOptions { scope, wanted, wait: self.wait, given };
            promote(&admin, source, &mirrors, &options, &notes).await?
        } else if mirrors.is_empty() {
            Promoted { forced: true, ..Promoted::default() }
        } else {
            fail_over(&admin, &mirrors, &given).await?
        };
        print(&promoted, &announced, console)?;
        promoted.loss.map_or(Ok(()), |loss| Err(Failure::failed(loss)))
    }
}

fn names(topics: &[String]) -> String {
    match topics.split_at_checked(NAMED_MAX) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ => topics.join(", "),
    }
}

/// The mirrors that a promotion makes writable, and its warnings.
struct PromotionPlan {
    mirrors: Vec<MirrorStatus>,
    risks: Vec<String>,
}

impl PromotionPlan {
    async fn of(
        admin: &Admin,
        mirrors: Vec<MirrorStatus>,
        given: &[&str],
    ) -> Result<Self, Failure> {
        let mut risks = Vec::new();
        if !mirrors.is_empty() {
            risks = promotion_risks(admin, &mirrors, given).await?;
        }
        Ok(Self { mirrors, risks })
    }

    fn confirm(&self, console: &Console) -> Result<(), Failure> {
        if self.mirrors.is_empty() {
            return Ok(());
        }
        let topics = names(&self.mirrors.iter().map(|it| it.topic.clone()).collect::<Vec<_>>());
        let mut lines: Vec<_> = self.risks.iter().map(|text| format!("warning: {text}")).collect();
        lines.push(format!(
            "The copying of {topics} ends for good, and producers can write here. Promote?"
        ));
        ask(console, &lines.join("\n"))
    }
}

/// Leaves out the lag and the texts of the risks, whose figures change all the time.
impl Preview for PromotionPlan {
    fn fingerprint(&self) -> Fingerprint {
        let mirrors = self.mirrors.iter().map(|it| (&it.topic, &it.source, it.partitions));
        Fingerprint::of(&(mirrors.collect::<Vec<_>>(), self.risks.is_empty()))
    }
}

/// Leaves out the warnings that were `announced` before the promotion.
fn print(promoted: &Promoted, announced: &[String], console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(promoted);
    }
    for warning in promoted.warnings.iter().filter(|warning| !announced.contains(warning)) {
        console.note(&format!("warning: {warning}"));
    }
    if !promoted.promoted.is_empty() {
        console
            .line(&format!("promoted {}; producers can start here", names(&promoted.promoted)))?;
    }
    if !promoted.groups.is_empty() {
        console.heading(&format!(
            "groups with the source's last offsets, in these topics or in other mirrors: {}",
            names(&promoted.groups)
        ))?;
    }
    Ok(())
}
