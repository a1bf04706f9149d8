//! Starts the tasks that watch this broker's health.

use std::sync::Arc;

use super::parts::Parts;
use super::supervision::supervised;
use crate::cluster::Heartbeats;
use crate::replication::LeaderSessions;
use crate::server::clock_watch::{ClockWatch, ClockWatchOptions};
use crate::server::health::{Monitor, UsageReporter, Vitals};

impl Parts {
    pub(super) fn vitals(&self) -> Arc<Vitals> {
        let data = self.listening.data.handle().clone();
        let clock = Arc::clone(&self.listening.clock);
        Arc::new(Vitals::new(Arc::clone(&self.table), data, clock))
    }

    /// Compares the clock once before the logs are opened, because their recovery and their first
    /// appends need the time.
    pub(super) fn watch_clock(&self) -> Arc<ClockWatch> {
        let Self { listening, membership, table, .. } = self;
        let first = table.directories().first().expect("a broker has a log directory");
        let watch = Arc::new(ClockWatch::open(ClockWatchOptions {
            broker: membership.broker,
            clock: Arc::clone(&listening.guarded_clock),
            service: Arc::clone(&membership.service),
            dir: Arc::clone(first.dir()),
            readiness: listening.readiness.clone(),
            metrics: Arc::clone(&listening.metrics.health),
        }));
        listening.control.block_on(watch.compare());
        watch.save();
        self.spawn("clock", Arc::clone(&watch).run());
        watch
    }

    pub(super) fn watch_health(
        &self,
        vitals: Arc<Vitals>,
        heartbeats: &Arc<Heartbeats>,
        followers: &Arc<LeaderSessions>,
        clock_watch: &Arc<ClockWatch>,
    ) {
        let Self { listening, membership, table, .. } = self;
        let monitor = Monitor {
            vitals,
            metadata: membership.metadata.clone(),
            heartbeats: Arc::clone(heartbeats),
            service: Arc::clone(&membership.service),
            followers: Arc::clone(followers),
            gate: Arc::clone(&listening.gate),
            readiness: listening.readiness.clone(),
            metrics: Arc::clone(&listening.metrics.health),
            clock: Arc::clone(&listening.clock),
            session_max: listening.config.broker_session_timeout_ms.duration(),
        };
        let usage = UsageReporter {
            incarnation: listening.brokers.incarnation(),
            table: Arc::clone(table),
            metadata: membership.metadata.clone(),
            service: Arc::clone(&membership.service),
            controller: Arc::clone(&membership.controller),
            clock_watch: Arc::clone(clock_watch),
            clock: Arc::clone(&listening.clock),
        };
        let stop = listening.stop.clone();
        let watch = async move {
            stop.run_until_cancelled(async { tokio::join!(monitor.run(), usage.run()) }).await
        };
        supervised(&listening.metrics).spawn("health", listening.control.handle(), watch);
    }
}
