//! The tab `/groups/G/letters`: the newest dead letters of a queue with their values and reasons,
//! and their redrive.
//!
//! A listing reads the dead-letter topic, so the browser's periodic refresh (`is_refresh`) gets the
//! page without the list.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use axum::response::Response;
use maud::{Html, html};
use thalweg_client::access::Operation;
use thalweg_client::{Offset, StartAt, TimestampMs};
use thalweg_operations::queues::{
    self, LetterFilter, LetterListing, ListedLetter, Redrive, RedriveReport, RedriveRequest,
};
use thalweg_operations::read::{End, RangeReader, ReadRequest, RecordAddress, Start};
use thalweg_operations::values::{count, printable};
use thalweg_operations::{Failure, Fingerprint};

use super::frame::{Step, Tab, frame, head, may_consume};
use super::job_parts::{self, sentence};
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::question::previewed;
use crate::pages::record::Preview;
use crate::pages::ui::{self, Icon, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

/// The number of letters after a click on "Show more".
const MORE_LETTERS: usize = 1_000;

/// After this time the letters are shown without the values that are still missing.
const VALUES_TIMEOUT: Duration = Duration::from_secs(5);

/// The most reasons that the filter's field suggests.
const SUGGESTIONS_MAX: usize = 20;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/groups/{group}/letters", list),
        Route::get("/groups/{group}/redrive", ask),
        Route::post("/groups/{group}/redrive", redrive),
    ]
}

/// A listing, with the keys and values of its letters as far as they could be read.
struct Letters {
    listing: LetterListing,
    previews: BTreeMap<RecordAddress, Preview>,
    identity: Fingerprint,
}

impl Letters {
    async fn read(viewer: &Viewer, group: &str, filter: &LetterFilter) -> Result<Self, HttpError> {
        let identity = queues::letters_identity(&viewer.client.admin(), group).await?;
        let listing = queues::list_letters(&viewer.client, group, filter).await?;
        let mut letters = Self { listing, previews: BTreeMap::new(), identity };
        let reading = Box::pin(letters.read_previews(viewer));
        let problem = match tokio::time::timeout(VALUES_TIMEOUT, reading).await {
            Ok(result) => result.err().map(|failure: Failure| failure.into_wording().for_console()),
            Err(_) => Some("they did not arrive in time".to_owned()),
        };
        letters.listing.notes.extend(problem.map(|why| format!("some values are missing: {why}")));
        Ok(letters)
    }

    /// Reads the listed letters again. A listing keeps no values, because each may have megabytes.
    async fn read_previews(&mut self, viewer: &Viewer) -> Result<(), Failure> {
        let mut partitions: BTreeMap<i32, BTreeSet<i64>> = BTreeMap::new();
        for letter in self.listing.letters.iter().filter(|letter| letter.has_copy) {
            partitions.entry(letter.place.partition).or_default().insert(letter.place.offset);
        }
        for (partition, offsets) in partitions {
            let Some((first, last)) = offsets.first().zip(offsets.last()) else { continue };
            let request = ReadRequest {
                partition: Some(partition),
                start: Start::At(StartAt::Offset(Offset::new(*first))),
                end: End::Before(StartAt::Offset(Offset::new(last + 1))),
                ..viewer.web.read_request(&self.listing.dead_letter_topic)
            };
            let mut reader = RangeReader::open(&viewer.client, &request).await?;
            while let Some(record) = reader.next().await.transpose()? {
                let offset = record.offset.get();
                if offsets.contains(&offset) {
                    let preview = Preview::of(&viewer.decoder, &record).await;
                    self.previews.insert(RecordAddress { partition, offset }, preview);
                }
                tokio::task::coop::consume_budget().await;
            }
        }
        Ok(())
    }
}

async fn list(
    viewer: Viewer,
    Path(group): Path<String>,
    Query(filter): Query<LetterFilter>,
) -> Response {
    if viewer.is_refresh {
        return frame(&viewer, &group, Tab::Letters, &Html::default());
    }
    let listing = Letters::read(&viewer, &group, &filter).await;
    let command = CommandLine::new("queue letters", &group)
        .option("--reason", reason(&filter))
        .option("--limit", &filter.limit.map_or_default(|it| it.to_string()));
    let body = html! {
        div.stack { (letters(&viewer, listing.as_ref(), &filter)) (command.markup(&viewer)) }
    };
    form::with_status(frame(&viewer, &group, Tab::Letters, &body), listing.as_ref().err())
}

/// The form names the letters that exist now, so that it redrives no later letter.
async fn ask(viewer: Viewer, Path(group): Path<String>) -> Result<Response, HttpError> {
    const TITLE: &str = "Redrive all letters";
    let identity = queues::letters_identity(&viewer.client.admin(), &group).await?;
    let all = RedriveRequest { all: true, ..RedriveRequest::default() };
    let budget = viewer.web.letters_budget();
    let plan = Box::pin(Redrive::plan(&viewer.client, &group, &all, budget, |_| ())).await?;
    let request = RedriveRequest { letters: plan.ranges(), ..RedriveRequest::default() };
    let step = step(&group, TITLE, &count(plan.letter_count(), "dead letter"));
    let fields = html! {
        @for range in &request.letters { input type="hidden" name="letters" value=(range); }
    };
    let body = html! {
        @if request.letters.is_empty() {
            (ui::empty("There is no dead letter to redrive", &html! {}))
        } @else {
            (step.form(&viewer, "/redrive", &fields, &identity))
            (command(&group, &request).markup(&viewer))
        }
    };
    Ok(viewer.page(head(&viewer, &group, TITLE), &body))
}

fn step<'a>(group: &'a str, title: &'a str, letters: &str) -> Step<'a> {
    let effect = html! {
        p { "This runs the jobs of " (ui::name(letters)) " again, each as the next job of its key, and with further attempts." }
        p {
            "It publishes nothing, so other readers of the topic see no job twice. "
            "It leaves out the letters that were redriven before, so you can repeat it."
        }
    };
    Step { group, title, right: Operation::Read, effect, back: "/letters" }
}

async fn redrive(
    viewer: Viewer,
    Path(group): Path<String>,
    Query(filter): Query<LetterFilter>,
    Form(request): Form<RedriveRequest>,
) -> Result<Response, HttpError> {
    let identity = queues::letters_identity(&viewer.client.admin(), &group).await?;
    let chosen = if request.all {
        "all dead letters".to_owned()
    } else {
        format!("the dead letters at {}", request.letters.join(", "))
    };
    if let Some(page) = step(&group, "Redrive", &chosen).unless_confirmed(&viewer, &identity) {
        return Ok(page);
    }
    let budget = viewer.web.letters_budget();
    let report = queues::redrive(&viewer.client, &group, &request, true, budget).await;
    let report = report.map_err(HttpError::from);
    let listing = Letters::read(&viewer, &group, &filter).await;
    let body = html! {
        div.stack {
            @match &report {
                Ok(report) => { (result(report)) (acceptance(&filter, &request, report, identity)) }
                Err(error) => (form::error(Some(error))),
            }
            (command(&group, &request).markup(&viewer))
            (letters(&viewer, listing.as_ref(), &filter))
        }
    };
    // The status of a refusal would say that nothing was changed.
    let refusal = match report {
        Ok(report) if report.redriven > 0 => None,
        Ok(report) => report.check().err().map(HttpError::from),
        Err(error) => Some(error),
    };
    Ok(form::with_status(frame(&viewer, &group, Tab::Letters, &body), refusal.as_ref()))
}

fn command<'a>(group: &'a str, request: &RedriveRequest) -> CommandLine<'a> {
    let command = CommandLine::new("queue redrive", group);
    let command = request.letters.iter().fold(command, |command, letter| command.argument(letter));
    let command = command.options("--accept", request.accept.iter().map(String::as_str));
    if request.all { command.flag("--all") } else { command }
}

fn result(report: &RedriveReport) -> Html {
    let tone = if report.redriven > 0 { Tone::Good } else { Tone::Plain };
    html! {
        div #done role="status" { (ui::notice(tone, &summary(&report.summary, &report.commands))) }
        @for problem in &report.problems { (ui::notice(Tone::Warn, &ui::prose(&sentence(problem)))) }
        @for stranded in &report.stranded {
            div.stranded { (ui::notice(Tone::Warn, &html! {
                (ui::prose(&sentence(&stranded.message)))
                @for command in &stranded.commands { br; code { (ui::name(command)) } }
            })) }
        }
    }
}

/// Offers to repeat the request with each code of its refusals that the user can accept.
fn acceptance(
    filter: &LetterFilter,
    request: &RedriveRequest,
    report: &RedriveReport,
    identity: Fingerprint,
) -> Html {
    let is_open = |code: &&str| {
        report.codes.contains(code) && !request.accept.iter().any(|accepted| accepted == code)
    };
    let codes: Vec<_> = RedriveRequest::acceptable().filter(is_open).collect();
    html! {
        @if !codes.is_empty() {
            form #accept .buttons method="post" action=(href(&report.group, "/redrive", filter, filter.limit)) {
                (previewed(&identity))
                @if request.all { input type="hidden" name="all" value="on"; }
                @for letter in &request.letters { input type="hidden" name="letters" value=(letter); }
                @for code in &request.accept { input type="hidden" name="accept" value=(code); }
                @for code in codes { button name="accept" value=(code) { "Accept [" (code) "] and redrive" } }
            }
        }
    }
}

/// Joins the sentences, and gives each command a line of its own.
fn summary(lines: &[String], commands: &[String]) -> Html {
    let is_sentence = |line: &String| !commands.contains(line);
    let parts = lines.chunk_by(|line, next| is_sentence(line) && is_sentence(next));
    let markup = |part: &[String]| match part {
        [command] if !is_sentence(command) => html! { div { code { (ui::name(command)) } } },
        _ => ui::prose(&part.iter().map(|line| sentence(line)).collect::<Vec<_>>().join(" ")),
    };
    html! { @for part in parts { (markup(part)) } }
}

/// Empty if letters with any reason are listed.
fn reason(filter: &LetterFilter) -> &str {
    filter.reason.as_deref().unwrap_or_default().trim()
}

/// The address of a page of the queue, with the filter's reason.
fn href(group: &str, path: &str, filter: &LetterFilter, limit: Option<usize>) -> String {
    let limit = limit.map_or_default(|it| it.to_string());
    let query = [("reason", reason(filter)), ("limit", &limit)];
    links::with_query(&format!("{}{path}", links::group(group)), &query)
}

fn letters(viewer: &Viewer, letters: Result<&Letters, &HttpError>, filter: &LetterFilter) -> Html {
    let Letters { listing, previews, identity } = match letters {
        Ok(letters) => letters,
        Err(error) => {
            return html! { div #list-error { (ui::notice(Tone::Warn, &ui::prose(&error.message))) } };
        }
    };
    let topic = &listing.dead_letter_topic;
    let action = href(&listing.group, "/redrive", filter, filter.limit);
    let is_filtered = !reason(filter).is_empty();
    let may_change = may_consume(viewer, &listing.group);
    let open: Vec<_> = listing.letters.iter().filter(|it| it.redriven != Some(true)).collect();
    let nothing =
        if is_filtered { "No dead letter has such a reason" } else { "No dead letter was found" };
    html! {
        div.toolbar {
            (filter_form(listing, filter))
            // Beside a filtered list, "all" would be taken for the listed letters.
            @if may_change && !is_filtered && (!open.is_empty() || listing.has_older) {
                a #redrive-all .button href={ (links::group(&listing.group)) "/redrive" } {
                    (ui::icon(Icon::Undo)) "Redrive all"
                }
            } @else if may_change && !open.is_empty() {
                (form::result_of("letter-filter", &html! {
                    form method="post" action=(action) {
                        (previewed(identity))
                        @for letter in &open { input type="hidden" name="letters" value=(letter.letter); }
                        button #redrive-listed { (ui::icon(Icon::Undo)) "Redrive " (count(open.len(), "listed letter")) }
                    }
                }))
            }
        }
        p.dim {
            "The newest letters in the topic " a #letter-topic href=(links::topic(topic)) { (ui::name(topic)) }
            ". A letter stays there after its redrive."
        }
        @if listing.letters.is_empty() {
            (ui::empty(nothing, &html! { "A job gets a letter when it is rejected, skipped or out of attempts." }))
        } @else {
            form #letter-list .scroll method="post" action=(action) {
                (previewed(identity))
                table #letters .cards {
                    thead { tr {
                        th { "Letter (UTC) and job" } th.job-content { "Key and value" } th.num { "Attempts" }
                        th.reason { "Reason" } td {}
                    } }
                    tbody { @for letter in &listing.letters { (row(topic, letter, previews.get(&letter.place), may_change)) } }
                }
            }
        }
        (job_parts::notes(&listing.notes))
        @if listing.has_older && filter.limit < Some(MORE_LETTERS) {
            div.buttons { a #more .button href=(href(&listing.group, "/letters", filter, Some(MORE_LETTERS))) { "Show more" } }
        }
    }
}

fn filter_form(listing: &LetterListing, filter: &LetterFilter) -> Html {
    let reasons: BTreeSet<&str> = listing.letters.iter().map(|it| it.reason.as_str()).collect();
    html! {
        form #letter-filter .toolbar.grow action={ (links::group(&listing.group)) "/letters" } role="search" {
            label.search {
                (ui::icon(Icon::Search))
                input #letter-reason type="search" name="reason" value=(reason(filter)) list="reasons"
                    placeholder="Part of a reason" aria-label="Reason" autocomplete="off" data-key="/"
                    data-key-help="Filter by reason";
                kbd { "/" }
            }
            datalist #reasons { @for text in reasons.iter().take(SUGGESTIONS_MAX) { option value=(text) {} } }
            button #list-letters { "Update" }
        }
    }
}

fn row(topic: &str, letter: &ListedLetter, preview: Option<&Preview>, may_change: bool) -> Html {
    let time = job_parts::time(TimestampMs::new(letter.timestamp));
    let href = links::record(topic, letter.place.partition, letter.place.offset);
    html! {
        tr data-letter=(letter.letter) {
            td.mono {
                a.letter-link href=(href) title={ "Letter " (letter.letter) } { (time) }
                div.wraps { (job_parts::job_link(&letter.position)) }
            }
            td.job-content.mono {
                @if let Some(preview) = preview {
                    div.key { (preview.key) } div.value { (preview.value) }
                } @else if letter.has_copy {
                    div.key { (job_parts::key(&letter.key, "null")) } div.value { span.absent { "not read" } }
                } @else {
                    div.key { (job_parts::key(&letter.key, "not copied")) }
                }
            }
            td.num data-label="attempts" { (letter.attempts) }
            td.reason title=(printable(&letter.reason)) { div { (ui::name(&letter.reason)) } }
            td.actions {
                @if letter.redriven == Some(true) {
                    span.tag.redriven title="A redrive has dealt with this letter" { "redriven" }
                } @else if may_change {
                    button.redrive name="letters" value=(letter.letter) title="Run the job again" { "Redrive" }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_keeps_commands_apart_from_sentences() {
        let command = "thalweg republish dead 0/3 --to jobs --as-jobs";
        let lines = ["redrove 1 job", "1 job is lost", command, "2 jobs are lost"];
        let shown = summary(&lines.map(str::to_owned), &[command.to_owned()]).into_string();
        let expected = format!(
            "Redrove 1 job. 1 job is lost.<div><code>{}</code></div>2 jobs are lost.",
            ui::name(command).into_string()
        );
        assert_eq!(shown, expected);
    }
}
