//! The codes of `thalweg queue redrive`.
//!
//! The leader of a job checks and redrives its letter in one step. So a refusal concerns only the
//! letters that it names, and the other letters are redriven.

use crate::code::codes;

/// Redrives a letter although its job may have run since it died.
pub const FORCE: &str = "--force";

codes! {
    /// Retention or a command has deleted the job's record.
    GONE = "gone", Lost, Refuse,
        "{letters} cannot be redriven: the original is no longer in topic {topic}", "";

    /// Another record has the job's offset, because the topic was created again or its log was
    /// replaced.
    DIFFERS = "differs", Lost, Refuse,
        "{letters} cannot be redriven: the record in topic {topic} differs from the letter", "";

    NEWER = "newer", Unknown, Refuse,
        "{letters} cannot be redriven: the unfinished job in topic {topic} is newer than the \
         letter, so it is another job, unless its timestamp was in the future",
        "";

    TOPIC_GONE = "topic-gone", Lost, Refuse,
        "{letters} cannot be redriven: topic {topic} was deleted, or has left the queue", "";

    /// This follows one of the four entries above if the letter has the job's key and value. The
    /// output has the `republish` command that publishes them.
    ONLY_COPY = "only-copy", Unknown, Refuse,
        "If the queue was reset or the topic deleted, the queue cannot tell whether an earlier \
         redrive has run a job",
        ". Publishing the copy makes a new job, which other readers of the topic see, too:";

    NO_COPY = "no-copy", Lost, Refuse, "There is no copy to publish in {positions}", "";

    /// The queue remembers only a limited number of redrives, and none from before a reset.
    FORGOTTEN = "forgotten", Unknown, RefuseWithout(FORCE),
        "{letters} cannot be redriven: the queue has forgotten its earlier redrives, for example \
         by a reset, so a job could run twice",
        ". `--accept forgotten` takes that risk for {positions}";

    /// `migrate rescue` has brought the letter from the source. Force it only if its job has not
    /// succeeded here; otherwise name the other letters. A letter needs the option only once.
    RESCUED = "rescued", Unknown, RefuseWithout(FORCE),
        "{letters} cannot be redriven: the job of a rescued letter has died in another cluster, \
         and may have succeeded here, so it could run twice",
        ". `--accept rescued` takes that risk for {positions}";

    /// A part of the dead-letter topic is damaged, deleted, or behind an open transaction.
    UNREAD = "unread", Unknown, Refuse, "letters were not read in {gaps}", "";

    /// A leader has refused the request, or has not responded. It may have redriven some jobs.
    FAILED = "failed", Unknown, Refuse, "cannot redrive the jobs in {subjects}: {cause}", "";

    /// A partition takes 20,000 unfinished redriven jobs.
    FULL = "full", Unknown, Refuse,
        "there is no room for further unfinished jobs in {subjects}",
        "; a repetition continues once workers have finished some";

    STILL_DEAD = "still-dead", Unknown, Refuse,
        "the queue is still writing the letters of {jobs}", "";

    INTERRUPTED = "interrupted", Unknown, Refuse, "the redrive was interrupted", "";

    /// This follows the four entries above, and counts the jobs that they have left.
    REMAINING = "remaining", Unknown, Refuse,
        "repeat the redrive for {jobs}", "; no job runs twice by that";

    /// An earlier redrive has either run these jobs, or found that they cannot run. The queue does
    /// not remember which, so keep the output of a redrive that fails.
    REPEATED = "repeated", Unknown, Report,
        "left out {letters} with which an earlier redrive has dealt", "";

    UNFINISHED = "unfinished", Unknown, Report,
        "left out {letters} whose job is unfinished, and runs anyway",
        ". In a topic that was created again, an unfinished job is not the job of an older \
         letter; then repeat the redrive once that job is finished";

    /// The letters of unfinished jobs are left out. If their topic was created again, the
    /// unfinished jobs are other jobs, and those of the letters have not run.
    UNCOMPARED = "uncompared", Unknown, RefuseUnlessAccepted,
        "not all unfinished jobs were compared with their letters: {cause}",
        "; repeat the redrive once they are finished";

    /// Once `forgotten` or `rescued` is accepted, the leaders do not say to which letters it
    /// applies.
    FORCED = "forced", Unknown, Report,
        "{jobs} may have run before this forced redrive, and would then run twice", "";

    UNASKED = "unasked", Harmless, Warn,
        "only the redrive itself finds the letters that were redriven before, and the originals \
         that are gone",
        "";

    HIDDEN_TOPIC = "hidden-topic", Harmless, Warn,
        "the redrive would fail for {jobs} in topics that this user may not describe, or that are \
         gone",
        "";

    NEEDS_FORCE = "needs-force", Harmless, Warn,
        "the redrive needs --accept rescued for {rescued_letters}, unless it was forced before", "";

    /// The records of these jobs were deleted, perhaps before a worker had finished them. The
    /// output has the `republish` commands.
    LOST_JOBS = "lost-jobs", Unknown, Report,
        "the queue has {lost_jobs}, and cannot tell whether the jobs of these letters have run \
         since their redrive",
        "; publish only the copies of those that have neither run nor been published:";

    DELETED_JOBS = "deleted-jobs", Unknown, Report,
        "the originals are gone, and the queue cannot tell whether the jobs of these letters have \
         run since their redrive",
        "; publish only the copies of those that have neither run nor been published:";

    PAUSED = "paused", Harmless, Warn, "the queue is paused, so the jobs run once it is resumed", "";
}
