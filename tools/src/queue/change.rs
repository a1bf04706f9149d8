//! `thalweg queue create`, `alter`, `pause` and `resume`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use clap_complete::ArgValueCandidates;
use thalweg_command::confirm::{as_previewed, ask_about, consent_to_losses};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::queues::{
    self, GroupConversion, QueueChange, QueueDone, QueueOptions, QueueRequest,
};
use thalweg_operations::topics::Quantity;
use thalweg_operations::{Warned, values};

use super::target::QueueNameArgs;
use crate::complete;

/// Options of `thalweg queue create`.
#[derive(Debug, Args)]
#[command(mut_arg("topics", |topics| topics.required(true)))]
pub(crate) struct CreateArgs {
    /// The name of the queue
    group: String,
    #[command(flatten)]
    options: SharedArgs,
    /// Succeed if the queue exists already with the requested topics, order and dead letters; it is
    /// not changed, unless a share consumer has created it
    #[arg(long)]
    if_not_exists: bool,
    /// Do not ask for confirmation if a consumer group of this name becomes the queue
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg queue alter`.
#[derive(Debug, Args)]
pub(crate) struct AlterArgs {
    /// The name of the queue
    #[arg(add = ArgValueCandidates::new(complete::queues))]
    group: String,
    #[command(flatten)]
    options: SharedArgs,
    /// Deliver records without regard to their keys, also those that wait behind their key now
    #[arg(long, conflicts_with = "ordered")]
    unordered: bool,
    /// A setting to reset to the value of a new queue; may be given several times
    #[arg(long = "reset", value_name = "KEY")]
    resets: Vec<String>,
    /// Do not ask for confirmation if the former dead-letter topic loses old letters
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

#[derive(Debug, Args)]
struct SharedArgs {
    /// A topic whose records become jobs; may be given several times
    #[arg(short, long = "topic", value_name = "TOPIC", add = ArgValueCandidates::new(complete::topics))]
    topics: Vec<String>,
    /// Create those of the topics that do not exist
    #[arg(long, requires = "topics")]
    create_topics: bool,
    /// Where to start in these topics: beginning (the default), end, an offset, a time, or how long
    /// ago
    #[arg(long, value_name = "POSITION", requires = "topics", allow_hyphen_values = true)]
    from: Option<String>,
    /// Deliver a record only when all earlier records of its key are finished
    #[arg(long)]
    ordered: bool,
    /// The most deliveries of a record; 0 is unlimited (a new queue: 5)
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(..=32_767), allow_negative_numbers = true)]
    attempts: Option<u16>,
    /// The time in which a worker must acknowledge a record or renew its lock, from 1s to 12h (a
    /// new queue: 30s)
    #[arg(long, value_name = "TIME")]
    lock: Option<String>,
    /// The delay after the first failed attempt; it doubles with each attempt, up to 15min or to
    /// this time (a new queue: 1s)
    #[arg(long, value_name = "TIME")]
    backoff: Option<String>,
    /// The topic for records that are rejected or out of attempts; it is created if necessary (a
    /// new queue: dlq.GROUP)
    #[arg(long, value_name = "TOPIC", value_parser = NonEmptyStringValueParser::new())]
    dead_letter_topic: Option<String>,
    /// Drop records that are rejected or out of attempts
    #[arg(long, conflicts_with = "dead_letter_topic")]
    no_dead_letters: bool,
    /// Another setting of the group, such as share.retry.backoff.max.ms=1h
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = values::pair)]
    configs: Vec<(String, String)>,
}

impl CreateArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self { group, options, if_not_exists, yes, connect } = self;
        let request = QueueRequest { group, if_not_exists, options: options.into() };
        request.check()?;
        let admin = connect.client()?.admin();
        if !yes {
            let find = || GroupConversion::find(&admin, &request.group);
            let conversion = find().await?;
            if !conversion.losses.is_empty() {
                let ask = |conversion: &GroupConversion| ask_about(console, &conversion.losses);
                as_previewed(console, conversion, find, ask).await?;
            }
        }
        let done = queues::create(&admin, &request).await?;
        let heading = if done.result.created { "created" } else { "kept the existing" };
        show(heading, &done, console)
    }
}

impl AlterArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self { group, options, unordered, resets, yes, connect } = self;
        let mut change = QueueChange { resets, options: options.into() };
        if unordered {
            change.options.ordered = Some(false);
        }
        let admin = connect.client()?.admin();
        consent_to_losses(console, || queues::losses(&admin, &group, &change), yes).await?;
        let done = queues::alter(&admin, &group, &change).await?;
        show("changed", &done, console)
    }
}

pub(super) async fn set_paused(
    QueueNameArgs { group, connect }: &QueueNameArgs,
    paused: bool,
    console: &mut Console,
) -> Result<(), Failure> {
    let done = queues::set_paused(&connect.client()?.admin(), group, paused).await?;
    for warning in &done.warnings {
        console.note(warning);
    }
    if console.is_json() {
        return console.json(&done.result);
    }
    Ok(console.heading(&if paused {
        format!("paused queue {group}; workers finish the jobs that they have")
    } else {
        format!("resumed queue {group}")
    })?)
}

impl From<SharedArgs> for QueueOptions {
    fn from(args: SharedArgs) -> Self {
        Self {
            topics: args.topics,
            create_topics: args.create_topics,
            from: args.from,
            ordered: args.ordered.then_some(true),
            attempts: args.attempts,
            lock: args.lock,
            backoff: args.backoff,
            dead_letter_topic: args.no_dead_letters.then(String::new).or(args.dead_letter_topic),
            configs: args.configs,
        }
    }
}

fn show(heading: &str, done: &Warned<QueueDone>, console: &mut Console) -> Result<(), Failure> {
    let Warned { result: queue, warnings } = done;
    for warning in warnings {
        console.note(warning);
    }
    if console.is_json() {
        return console.json(queue);
    }
    for topic in &queue.created_topics {
        console.line(&format!("created topic {topic}"))?;
    }
    console.heading(&format!("{heading} queue {}", queue.group))?;
    let time = |ms: u64| Quantity::Duration.print(ms);
    let backoff = match (queue.backoff_ms.min(queue.backoff_max_ms), queue.backoff_max_ms) {
        (0, _) => "none".to_owned(),
        (first, max) if first == max => time(max),
        (first, max) => format!("{}, doubling up to {}", time(first), time(max)),
    };
    let rows: [(&str, &str); 6] = [
        ("topics", &queue.topics.iter().map(String::as_str).collect::<Vec<_>>().join(", ")),
        ("order", if queue.ordered { "by key" } else { "none" }),
        ("attempts", &values::attempts_max(queue.attempts)),
        ("lock", &time(queue.lock_ms)),
        ("back-off", &backoff),
        ("dead letters", queue.dead_letter_topic.as_deref().unwrap_or("dropped")),
    ];
    for (name, value) in rows {
        console.line(&format!("  {name:<14}{value}"))?;
    }
    if queue.paused {
        let name = values::shell_word(&queue.group);
        console.heading(&format!("  paused        until `thalweg queue resume {name}`"))?;
    }
    Ok(())
}
