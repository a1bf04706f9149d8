//! Runs `thalweg consume`, and reads without a group.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;

use thalweg_client::{Client, ConsumeError, ConsumedRecord, Isolation, StartAt};
use thalweg_operations::failure::{Failure, trying_on};
use thalweg_operations::read::{Bounds, Reader, Start};

use super::format::{Format, Printer};
use super::options::{ConsumeArgs, Subject};
use crate::connect::Connect;
use crate::console::Console;
use crate::runtime::runtime;
use crate::schema_registry::WarningDecoder;

impl ConsumeArgs {
    /// Runs the command.
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        if self.count == Some(0) {
            return Ok(());
        }
        let runtime = runtime()?;
        let result = runtime.block_on(self.read(console));
        runtime.shutdown_background();
        result
    }

    async fn read(self, console: &mut Console) -> Result<(), Failure> {
        let decoder = WarningDecoder::new(self.registry.decoder()?, self.encoding);
        let client = self.client()?;
        let format = self.format.clone().unwrap_or(if console.is_json() {
            Format::Json
        } else {
            Format::Value
        });
        let printer = Printer::new(format, self.encoding);
        let result = match &self.group {
            Some(group) => {
                self.check_for_group(&client).await?;
                super::member::read(&self, group, &client, &printer, decoder, console).await
            }
            None => self.read_assigned(&client, &printer, decoder, console).await,
        };
        console.flush()?;
        let subject = self.subject();
        let is_whole = self.from.0 == StartAt::Earliest && self.until.is_none();
        match (result?, &self.group) {
            (0, Some(group)) if !self.follow => console.note(&format!(
                "note: nothing of {subject} was left for this member; `thalweg group describe {group}` shows where the \
                 group stands"
            )),
            (0, None) if self.follow || self.last == Some(0) => {}
            (0, None) if self.is_held_back(&client).await => console.note(&format!(
                "note: an open transaction holds back records of {subject}; `thalweg transaction list` names it"
            )),
            (0, None) => {
                let partition = self.partition.map(|it| format!("partition {it} of "));
                let read = format!("{}{subject}", partition.unwrap_or_default());
                console.note(&if is_whole {
                    format!("note: {read} is empty")
                } else {
                    format!("note: {read} has no record there; --from beginning starts at its first")
                });
            }
            _ => {}
        }
        Ok(())
    }

    fn client(&self) -> Result<Client, Failure> {
        let mut builder = self.connect.builder()?;
        // A member of a group gets new partitions from its coordinator.
        if self.follow && self.group.is_none() {
            builder = builder.metadata_age_max(Reader::METADATA_AGE_MAX);
        }
        Connect::build(builder)
    }

    /// Whether an open transaction hides records from this reader. False if that cannot be found out.
    async fn is_held_back(&self, client: &Client) -> bool {
        let topic = self.topic.as_deref().unwrap_or_default();
        let find = async {
            Bounds::find(client, topic, self.partition).await?.end_at_stable(client).await
        };
        self.isolation() == Isolation::ReadCommitted && find.await.unwrap_or(false)
    }

    /// Reports an unreachable broker or an unknown topic or offset at once, instead of joining the group.
    async fn check_for_group(&self, client: &Client) -> Result<(), Failure> {
        let Subject::Topic(_) = self.subject() else { return Ok(()) };
        let mut request = self.request();
        // The group may have committed another offset than that of `--from`.
        if self.follow {
            request.start = Start::At(StartAt::Earliest);
        }
        request.check(client).await
    }

    /// Prints records without a group; returns how many were printed.
    async fn read_assigned(
        &self,
        client: &Client,
        printer: &Printer,
        mut decoder: WarningDecoder,
        console: &mut Console,
    ) -> Result<u64, Failure> {
        let mut records = 0;
        let mut reader = Reader::open(client, &self.request()).await?;
        while self.count.is_none_or(|count| records < count) {
            match next(&mut reader, console).await? {
                None => break,
                Some(Ok(record)) => {
                    let decoded = decoder.decode(&record).await?;
                    printer.write(console.out(), &record, &decoded)?;
                    records += 1;
                }
                // The consumer keeps retrying. With `--follow`, continue reading after the outage.
                Some(Err(error @ ConsumeError::Unreachable { .. })) if self.follow => {
                    console.note(&format!("warning: {}", trying_on(error)));
                }
                Some(Err(error)) => {
                    console.flush()?;
                    return Err(error.into());
                }
            }
        }
        Ok(records)
    }
}

/// Waits for the next record. Flushes the output first, and returns an error if the reader of the output closes it.
async fn next(
    reader: &mut Reader,
    console: &mut Console,
) -> Result<Option<Result<ConsumedRecord, ConsumeError>>, Failure> {
    let mut next = pin!(reader.next());
    poll_fn(|context| match next.as_mut().poll(context) {
        Poll::Ready(record) => Poll::Ready(Ok(record)),
        Poll::Pending => console.poll_closed(context).map(|error| Err(error.into())),
    })
    .await
}
