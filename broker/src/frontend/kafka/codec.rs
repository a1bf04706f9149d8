//! The translation of one connection's requests.

use std::marker::PhantomData;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use thalweg_auth::Rights;
use thalweg_cluster::MetadataHandle;
use thalweg_protocol::codec::DecodeError;
use thalweg_protocol::kafka::{ApiKey, decode_request_header};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_service::api::{ClientMeter, NamesakeReader, Services, View};
use thalweg_service::queues::Queues;

use super::api_versions::{is_unknown_version, refuse_version};
use super::damage_log::DamageLog;
use super::old_format::OLD_FORMAT_ADVICE;
use super::old_produce::{is_old_produce, refuse};
use super::request::{RequestContext, translator_for};
use super::session::{FetchSession, SessionSize};
use super::share_sessions::{SessionHolder, ShareSessions};
use crate::frontend::IncomingRequest;

/// Translates the requests of one client.
pub(crate) struct Codec {
    metadata: MetadataHandle,
    /// The listener through which the client has connected.
    listener: Arc<str>,
    /// Responses change it, too. After a panic, a response at worst repeats what the client knows.
    fetch_session: Arc<Mutex<FetchSession>>,
    damage_log: Arc<DamageLog>,
    namesake_reader: NamesakeReader,
    share_sessions: SessionHolder,
    queues: Queues,
}

impl Codec {
    pub(crate) fn new(
        services: &Services,
        share_sessions: &Arc<ShareSessions>,
        listener: Arc<str>,
    ) -> Self {
        Self {
            metadata: services.metadata.clone(),
            listener,
            fetch_session: Arc::default(),
            damage_log: Arc::default(),
            namesake_reader: NamesakeReader::new(Arc::clone(&services.namesake_readers)),
            share_sessions: SessionHolder::new(Arc::clone(share_sessions)),
            queues: services.queues.clone(),
        }
    }

    pub(crate) fn fetch_session_size(&self) -> SessionSize {
        self.fetch_session.locked().size()
    }

    /// The client then names all its partitions in each fetch, until it gets another session.
    pub(crate) fn refuse_fetch_session(&self) {
        self.fetch_session.locked().refuse();
    }

    /// Decodes a request with at most `elements_max` elements in all its lists. The connection of
    /// an invalid one has to be closed, because responses have no place for an error that concerns
    /// the whole request.
    pub(in crate::frontend) fn decode(
        &mut self,
        frame: Bytes,
        elements_max: usize,
        rights: &Arc<Rights>,
        meter: &ClientMeter,
    ) -> Result<IncomingRequest, String> {
        let frame_bytes = frame.len();
        let (header, body) = decode_request_header(frame).map_err(|error| error.to_string())?;
        let body =
            body.with_elements_max(elements_allowed(header.api(), frame_bytes, elements_max));
        let request = header.api().map_or("", ApiKey::name);
        let mut context = RequestContext {
            version: header.api_version,
            correlation_id: header.correlation_id,
            view: View::new(self.metadata.image(), Arc::clone(rights), request, meter.clone()),
            listener: &self.listener,
            fetch_session: &self.fetch_session,
            damage_log: &self.damage_log,
            namesake_reader: &self.namesake_reader,
            share_sessions: &self.share_sessions,
            message: PhantomData,
        };
        if is_unknown_version(&header) {
            context.version = 0;
            if planted(Defect::RefuseVersionInNewer) {
                context.version = 3;
            }
            return Ok(refuse_version(&context.of()));
        }
        if is_old_produce(&header) {
            return refuse(&header, body).map_err(|error| format!("{error}; {OLD_FORMAT_ADVICE}"));
        }
        let translate = translator_for(&header)?;
        translate(context, body).map_err(|error| match error {
            DecodeError::Elements { .. } => format!("{error} (limits.request_elements_max)"),
            _ => error.to_string(),
        })
    }
}

/// A share session ends with the connection that has opened it.
impl Drop for Codec {
    fn drop(&mut self) {
        for (group, member) in self.share_sessions.end() {
            self.queues.lose_session(&group, member);
        }
    }
}

/// Tools such as `MirrorMaker` name every setting of every topic in one request. It may have five
/// times as many elements as other requests, but only one for every `SETTING_BYTES_MIN` bytes of
/// its frame.
fn elements_allowed(api: Option<ApiKey>, frame_bytes: usize, elements_max: usize) -> usize {
    const SETTING_BYTES_MIN: usize = 12;
    match api {
        Some(
            ApiKey::CreateTopics
            | ApiKey::DescribeConfigs
            | ApiKey::AlterConfigs
            | ApiKey::IncrementalAlterConfigs,
        ) => (frame_bytes / SETTING_BYTES_MIN).clamp(elements_max, elements_max.saturating_mul(5)),
        _ => elements_max,
    }
}
