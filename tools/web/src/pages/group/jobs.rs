//! The tab `/groups/G/jobs`: the locked, delayed and blocking jobs of a queue, and the retry of a
//! job.
//!
//! A listing makes every leader read its log, so the browser's periodic refresh (`is_refresh`) gets
//! the page without the list. A job is *blocking* if later jobs of its key wait for it.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::TimestampMs;
use thalweg_client::access::Operation;
use thalweg_operations::Fingerprint;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::queues::{self, JobChoice, JobFilter, JobListing, JobStateName, ListedJob};
use thalweg_units::timestamp;

use super::frame::{Step, Tab, frame, may_consume};
use super::job_parts;
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, ChangeNotice};
use crate::pages::question::previewed;
use crate::pages::ui::{self, Icon, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

/// The number of jobs after a click on "Show more".
const MORE_JOBS: usize = 1_000;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/groups/{group}/jobs", list), Route::post("/groups/{group}/retry", retry)]
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Wanted {
    key: String,
    show: Selection,
    limit: Option<usize>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Selection {
    #[default]
    All,
    Blocking,
    Delayed,
    Locked,
}

impl Selection {
    const ALL: [Self; 4] = [Self::All, Self::Blocking, Self::Delayed, Self::Locked];

    const fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Blocking => "blocking",
            Self::Delayed => "delayed",
            Self::Locked => "locked",
        }
    }

    const fn state(self) -> Option<JobStateName> {
        match self {
            Self::All | Self::Blocking => None,
            Self::Delayed => Some(JobStateName::Delayed),
            Self::Locked => Some(JobStateName::Locked),
        }
    }
}

#[derive(Debug, Deserialize)]
struct Chosen {
    job: String,
}

/// A retry, whose result stands above the list.
struct Retried<'a> {
    report: ChangeNotice,
    command: CommandLine<'a>,
}

async fn list(viewer: Viewer, Path(group): Path<String>, Query(wanted): Query<Wanted>) -> Response {
    if viewer.is_refresh {
        return frame(&viewer, &group, Tab::Jobs, &Html::default());
    }
    tab(&viewer, &group, &wanted, None).await
}

async fn retry(
    viewer: Viewer,
    Path(group): Path<String>,
    Query(wanted): Query<Wanted>,
    Form(chosen): Form<Chosen>,
) -> Result<Response, HttpError> {
    let identity = queues::identity(&viewer.client.admin(), &group).await?;
    let effect = html! { p { "This runs the job " code { (ui::name(&chosen.job)) } " now." } };
    let step = Step {
        group: &group,
        title: "Retry the job",
        right: Operation::Read,
        effect,
        back: "/jobs",
    };
    if let Some(page) = step.unless_confirmed(&viewer, &identity) {
        return Ok(page);
    }
    let command = CommandLine::new("queue retry", &group).argument(&chosen.job);
    let choice = JobChoice { jobs: vec![chosen.job], ..JobChoice::default() };
    let changed = queues::retry(&viewer.client, &group, &choice).await.map_err(HttpError::from);
    let report = changed.and_then(|changed| job_parts::report(&changed));
    Ok(tab(&viewer, &group, &wanted, Some(Retried { report, command })).await)
}

/// The listing, and the identity of the topics to which its positions refer.
async fn read(
    viewer: &Viewer,
    group: &str,
    wanted: &Wanted,
) -> Result<(JobListing, Fingerprint), HttpError> {
    let identity = queues::identity(&viewer.client.admin(), group).await?;
    Ok((queues::list_jobs(&viewer.client, group, &wanted.filter()).await?, identity))
}

async fn tab(
    viewer: &Viewer,
    group: &str,
    wanted: &Wanted,
    retried: Option<Retried<'_>>,
) -> Response {
    let listing = read(viewer, group, wanted).await;
    let report = retried.as_ref().map(|it| &it.report);
    let refusal = report.map_or(listing.as_ref().err(), |report| report.as_ref().err());
    let body = html! {
        div.stack {
            (form::report(report))
            @if let Some(retried) = &retried { (retried.command.markup(viewer)) }
            (wanted.form(group))
            @match &listing {
                Ok((listing, identity)) => (jobs(viewer, wanted, listing, *identity)),
                Err(error) => div #list-error { (ui::notice(Tone::Bad, &ui::prose(&error.message))) },
            }
            @if retried.is_none() { (wanted.command(group).markup(viewer)) }
        }
    };
    form::with_status(frame(viewer, group, Tab::Jobs, &body), refusal)
}

impl Wanted {
    fn filter(&self) -> JobFilter {
        JobFilter {
            state: self.show.state(),
            blocking: self.show == Selection::Blocking,
            key: Some(self.key.clone()).filter(|key| !key.is_empty()),
            limit: self.limit,
            ..JobFilter::default()
        }
    }

    /// The address of another page of the queue, with this filter.
    fn href(&self, group: &str, path: &str, limit: Option<usize>) -> String {
        let limit = limit.map_or_default(|it| it.to_string());
        let query = [("key", self.key.as_str()), ("show", self.show.name()), ("limit", &limit)];
        links::with_query(&format!("{}{path}", links::group(group)), &query)
    }

    fn form(&self, group: &str) -> Html {
        html! {
            form.toolbar action={ (links::group(group)) "/jobs" } role="search" {
                label.search {
                    (ui::icon(Icon::Search))
                    input #job-key type="search" name="key" value=(self.key) placeholder="Key" aria-label="Key"
                        autocomplete="off" data-key="/" data-key-help="Find a key";
                    kbd { "/" }
                }
                select #job-selection name="show" aria-label="Jobs" {
                    @for selection in Selection::ALL {
                        option value=(selection.name()) selected[selection == self.show] { (selection.name()) }
                    }
                }
                button #list-jobs { "Update" }
            }
        }
    }

    fn command<'a>(&self, group: &'a str) -> CommandLine<'a> {
        let command = CommandLine::new("queue jobs", group)
            .option("--key", &self.key)
            .option("--state", self.show.state().map_or("", JobStateName::name))
            .option("--limit", &self.limit.map_or_default(|it| it.to_string()));
        if self.show == Selection::Blocking { command.flag("--blocking") } else { command }
    }
}

fn jobs(viewer: &Viewer, wanted: &Wanted, listing: &JobListing, identity: Fingerprint) -> Html {
    let group = &listing.group;
    let now = wall_clock();
    let is_filtered = !wanted.key.is_empty() || wanted.show != Selection::All;
    let title =
        if is_filtered { "No such job is listed" } else { "No job is locked, delayed or blocking" };
    html! {
        @if let Some(gap) = &listing.gap { (ui::notice(Tone::Warn, &ui::prose(gap))) }
        @if !listing.jobs.is_empty() {
            form #job-list .scroll method="post" action=(wanted.href(group, "/retry", wanted.limit)) {
                (previewed(&identity))
                table #jobs .cards {
                    thead { tr {
                        th { "Job" } th.grow { "Key" } th { "State" } th.num { "Attempts" }
                        th.num title="The later jobs of its key that wait for it" { "Blocks" } th { "Time" } td {}
                    } }
                    tbody { @for job in &listing.jobs { (row(viewer, group, job, now)) } }
                }
            }
        } @else if listing.gap.is_none() {
            (ui::empty(title, &html! { "The list leaves out the jobs that only wait for a worker or behind their key." }))
        }
        (job_parts::notes(&listing.notes))
        @if listing.more > 0 && wanted.limit < Some(MORE_JOBS) {
            div.buttons { a #more .button href=(wanted.href(group, "/jobs", Some(MORE_JOBS))) { "Show more" } }
        }
        p.dim { "This list is from " (job_parts::time(now)) " UTC, and does not update itself." }
    }
}

fn row(viewer: &Viewer, group: &str, job: &ListedJob, now: TimestampMs) -> Html {
    let (tone, state) = match job.state {
        JobStateName::Dead => (Tone::Warn, "letter unwritten"),
        JobStateName::Delayed if job.blocked > 0 => (Tone::Warn, "delayed"),
        JobStateName::Locked => (Tone::Good, "locked"),
        state => (Tone::Plain, state.name()),
    };
    let time = job.due_at.or(job.locked_until).map(|ms| timestamp::print(TimestampMs::new(ms)));
    let may_change = may_consume(viewer, group);
    let force = if job.state == JobStateName::Locked { "on" } else { "" };
    let skip = format!("{}/skip", links::group(group));
    let skip = links::with_query(&skip, &[("job", &job.job), ("force", force)]);
    html! {
        tr data-job=(job.job) {
            td.mono.wraps { (job_parts::job_link(&job.position)) }
            td.key.mono.grow {
                (job_parts::key(&job.key, "null"))
                @if let Some(error) = &job.last_error { div.finding { "Last error: " (ui::name(error)) } }
            }
            td.state { (ui::badge(tone, state)) @if job.redriven { span.tag { "redriven" } } }
            td.num data-label="attempts" { (job.attempts) }
            td.num.dim[job.blocked == 0] data-label="blocks" { (job.blocked_text()) }
            td.dim.timing title=[time] { (job.timing(now)) }
            td.actions {
                @if may_change && job.state == JobStateName::Delayed {
                    button.retry name="job" value=(job.job) title="Run the job now" { "Retry" }
                }
                @if may_change && !matches!(job.state, JobStateName::Dead | JobStateName::Waiting) {
                    a.button.skip-job href=(skip) title="Finish the job without running it" { "Skip" }
                }
            }
        }
    }
}
