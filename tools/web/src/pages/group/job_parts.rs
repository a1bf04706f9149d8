//! The parts that the pages of jobs and of dead letters share.

use axum::http::StatusCode;
use maud::{Html, html};
use thalweg_client::TimestampMs;
use thalweg_operations::queues::{ChangedJobs, JobKey, JobPosition};
use thalweg_operations::{Warned, wording};
use thalweg_units::timestamp;

use crate::error::HttpError;
use crate::pages::form::ChangeNotice;
use crate::pages::ui::{self, links};

/// Links to the record of a job.
pub(super) fn job_link(job: &JobPosition) -> Html {
    html! { a.job-link href=(links::record(&job.topic, job.partition, job.offset)) { (ui::name(&job.to_string())) } }
}

/// `absent` stands for a key that the record does not have.
pub(super) fn key(key: &JobKey, absent: &str) -> Html {
    html! {
        @match (&key.key_base64, &key.key) {
            (Some(base64), _) => { (base64) " " span.absent { "Base64" } }
            (None, Some(text)) => (ui::name(text)),
            (None, None) => span.absent { (ui::name(key.key_note.as_deref().unwrap_or(absent))) },
        }
    }
}

/// Such as `2018-02-01 12:30:00`, in UTC.
pub(super) fn time(time: TimestampMs) -> String {
    timestamp::print(time).split('.').next().unwrap_or_default().replace('T', " ")
}

/// Turns a message of the command line into a sentence.
pub(super) fn sentence(message: &str) -> String {
    ui::capitalised(&wording::with_parameters(&format!("{message}.")))
}

/// The remarks of a listing about what it leaves out.
pub(super) fn notes(notes: &[String]) -> Html {
    html! { @for note in notes { p.dim { (ui::prose(&sentence(note))) } } }
}

pub(super) fn report(changed: &ChangedJobs) -> ChangeNotice {
    let messages: Vec<_> =
        changed.jobs.iter().map(|job| sentence(&job.message.for_console())).collect();
    let result = messages.join("\n");
    if !changed.fulfilled {
        return Err(HttpError::new(StatusCode::CONFLICT, "conflict", result));
    }
    Ok(Warned { result, warnings: changed.notes.iter().map(|note| sentence(note)).collect() })
}
