//! Opens the HTTP port, with the routes of the HTTP API and the console if the settings allow them.

use std::sync::Arc;

use axum::Router;
use tokio::runtime::{Builder, Runtime};

use super::error::StartError;
use super::listening::Listening;
use super::sockets::bind_one;
use super::supervision::supervised;
use crate::config::Protocol;
use crate::server::admin_http::{self, HttpAccess, Sources};
use crate::server::http_api::HttpApi;
use crate::server::listener_context::ListenerContext;
use crate::server::login_policy::LoginPolicy;
use crate::server::peers::PeerLinks;

/// Makes the routes of the HTTP API and the console, or says why it cannot. Called on the runtime that serves them.
pub type HttpRoutes<'a> = &'a dyn Fn(HttpApi) -> Result<Router, String>;

impl Listening {
    /// Does nothing if the configuration has no address.
    pub(super) fn serve_http(
        &mut self,
        routes: Option<HttpRoutes<'_>>,
        listeners: &[ListenerContext],
        links: &Arc<PeerLinks>,
    ) -> Result<(), StartError> {
        let Some(address) = &self.config.http_address else { return Ok(()) };
        let api_refusal = self.config.http_api_refusal();
        let routes = routes.filter(|_| api_refusal.is_none()).zip(listeners.first());
        let own_runtime = routes.map(|_| runtime()).transpose()?;
        let runtime = own_runtime.as_ref().unwrap_or(&self.control);
        let (socket, at) = bind_one(address, runtime)?;
        let (tls, reloader) = (self.config.tls.server(), &self.auth.reloader);
        let tls = self.without_tls().with_optional_certificate(&self.config, tls, &at, reloader)?;
        let api = routes.map(|(routes, first)| {
            let _within = runtime.enter();
            routes(self.api(first, links)).map_err(StartError::HttpApi)
        });
        let (readiness, metrics) = (self.readiness.clone(), Arc::clone(&self.metrics));
        let mut sources = Sources::new(readiness, metrics, Arc::clone(&self.clients));
        (sources.api, sources.api_refusal) = (api.transpose()?, api_refusal);
        let access = HttpAccess::new(&self.config, at.ip(), Arc::clone(&self.clients));
        let serving = admin_http::serve(socket, tls, access, sources, self.stop_http.clone());
        supervised(&self.metrics).spawn("http", runtime.handle(), serving);
        (self.http_address, self.http) = (Some(at), own_runtime);
        Ok(())
    }

    /// The clients get the addresses of the first listener, and share the limits of all listeners.
    fn api(&self, first: &ListenerContext, links: &Arc<PeerLinks>) -> HttpApi {
        let listener = ListenerContext {
            protocol: Protocol::Native,
            tls: self.without_tls(),
            logins: LoginPolicy::within_process(&self.config),
            ..first.clone()
        };
        let advertised =
            self.sockets.iter().map(|(listener, at)| listener.advertised_at(at.port()));
        HttpApi {
            listener: Arc::new(listener),
            links: Arc::clone(links),
            advertised: advertised.collect(),
        }
    }
}

/// On the runtime for control, encoding JSON and pages would delay heartbeats.
fn runtime() -> Result<Runtime, StartError> {
    let runtime =
        Builder::new_multi_thread().worker_threads(1).thread_name("http").enable_all().build();
    runtime.map_err(StartError::Thread)
}
