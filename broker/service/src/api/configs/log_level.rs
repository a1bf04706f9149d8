//! Shows and changes the log level of this broker, natively and as Kafka's loggers.

use std::time::Duration;

use thalweg_protocol::native::{LogLevelRequest, LogLevelResponse};
use thalweg_protocol::{BrokerId, ErrorCode};
use thalweg_runtime::log_levels::{LOGGERS, LogLevelError, LogLevels, ProcessLog, TemporaryLevels};

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Resource, Services, Started,
};

/// Kafka's request states no time.
const DURATION_FOR_KAFKA: Duration = Duration::from_hours(1);

impl Call for LogLevelRequest {
    type Response = LogLevelResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let reads = self.levels.is_none();
        let operation = if reads { Operation::DescribeConfigs } else { Operation::AlterConfigs };
        guard.whole(operation, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::Ready(answer(&services, &context, &self))
    }
}

fn answer(
    services: &Services,
    context: &Context,
    request: &LogLevelRequest,
) -> Result<LogLevelResponse, Failure> {
    check_broker(services, request.broker)?;
    let temporary = match &request.levels {
        None => ProcessLog::get().map_or_default(ProcessLog::temporary),
        Some(text) => {
            let levels = LogLevels::parse(text).map_err(|error| invalid(&error))?;
            let remaining = Duration::from_millis(request.duration_ms);
            if !levels.is_empty() {
                LogLevels::check_duration(remaining).map_err(|error| invalid(&error))?;
            }
            change(request.broker, context, |_| Ok(TemporaryLevels { levels, remaining }))?
        }
    };
    Ok(LogLevelResponse {
        configured: services.config.log.level.clone(),
        temporary: temporary.levels.to_string(),
        remaining_ms: u64::try_from(temporary.remaining.as_millis()).unwrap_or(u64::MAX),
    })
}

/// Each logger with the level that applies to it, in Kafka's spelling.
pub(super) fn describe_loggers(
    services: &Services,
    broker: BrokerId,
) -> Result<Vec<(String, String)>, Failure> {
    check_broker(services, broker)?;
    let log = process_log(broker)?;
    let temporary = log.temporary().levels;
    let modules = temporary.of_modules().map(|(logger, _)| logger);
    let loggers = LOGGERS.into_iter().chain(modules.filter(|logger| !LOGGERS.contains(logger)));
    let level = |logger: &str| log.level_of(logger).to_string().to_ascii_uppercase();
    Ok(loggers.map(|logger| (logger.to_owned(), level(logger))).collect())
}

/// A new level makes all temporary levels last for at least [`DURATION_FOR_KAFKA`].
pub(super) fn alter_loggers(
    services: &Services,
    context: &Context,
    broker: BrokerId,
    edits: &[(String, Option<String>)],
    validate_only: bool,
) -> Result<(), Failure> {
    check_broker(services, broker)?;
    let edited = |mut temporary: TemporaryLevels| {
        for (logger, level) in edits {
            temporary.levels.set(logger, level.as_deref()).map_err(|error| invalid(&error))?;
            if level.is_some() {
                temporary.remaining = temporary.remaining.max(DURATION_FOR_KAFKA);
            }
        }
        Ok(temporary)
    };
    if validate_only {
        return edited(process_log(broker)?.temporary()).map(drop);
    }
    change(broker, context, edited).map(drop)
}

/// Makes a change, and audits it.
fn change(
    broker: BrokerId,
    context: &Context,
    edit: impl FnOnce(TemporaryLevels) -> Result<TemporaryLevels, Failure>,
) -> Result<TemporaryLevels, Failure> {
    let mut before = LogLevels::default();
    let after = process_log(broker)?.change(|temporary| {
        before.clone_from(&temporary.levels);
        edit(temporary)
    })?;
    let was = if before.is_empty() { String::new() } else { format!(" (was {before})") };
    let detail = if after.levels.is_empty() {
        format!("end the temporary log level of broker {broker}{was}")
    } else {
        let seconds = after.remaining.as_millis().div_ceil(1_000);
        format!("set the log level of broker {broker} to {} for {seconds} s{was}", after.levels)
    };
    let intent = Intent::new(Operation::AlterConfigs, Resource::Cluster, detail);
    let has_changed = !before.is_empty() || !after.levels.is_empty();
    AuditedChanges::begin(context, false, [intent])
        .conclude([AuditedEffect::stored_if(has_changed)]);
    Ok(after)
}

fn check_broker(services: &Services, broker: BrokerId) -> Result<(), Failure> {
    let me = services.table.me();
    if broker == me {
        return Ok(());
    }
    let message = format!("this is broker {me}; ask broker {broker} for its log level");
    Err(Failure::new(ErrorCode::InvalidRequest, message))
}

fn process_log(broker: BrokerId) -> Result<&'static ProcessLog, Failure> {
    ProcessLog::get().ok_or_else(|| {
        let message = format!("broker {broker} runs inside a program that controls its log");
        Failure::new(ErrorCode::InvalidRequest, message)
    })
}

fn invalid(error: &LogLevelError) -> Failure {
    Failure::new(ErrorCode::InvalidConfig, error.to_string())
}
