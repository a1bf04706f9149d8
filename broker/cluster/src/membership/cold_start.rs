//! Fences the brokers that ended together with the controller, before the first of them registers again.

use std::time::Duration;

use futures_util::future::join_all;

use crate::handle::MetadataHandle;
use crate::liveness::Verdict;
use crate::metadata::image::Broker;
use crate::request::ControllerRequest;

/// The timeout of the request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Does nothing once the controller's own start is registered. Until then, the image may show all brokers alive although they
/// have crashed. `examine` probes the registered start of another broker.
pub(super) async fn fence_crashed<F: Future<Output = Verdict>>(
    metadata: &MetadataHandle,
    examine: impl Fn(Broker) -> F,
) {
    let image = metadata.image();
    let controller = image.broker(image.controller());
    if controller.is_none_or(|own| own.incarnation == metadata.incarnation()) {
        return;
    }
    let (own, others): (Vec<_>, Vec<_>) =
        image.live_brokers().partition(|broker| broker.id == image.controller());
    let verdicts = join_all(others.iter().map(|broker| examine(Broker::clone(broker)))).await;
    let dead = others.into_iter().zip(verdicts).filter(|(_, verdict)| *verdict == Verdict::Dead);
    let ended = dead.map(|(broker, _)| broker).chain(own);
    let starts: Vec<_> = ended.map(|broker| (broker.id, broker.epoch)).collect();
    if starts.len() > 1
        && let Err(error) =
            metadata.submit(ControllerRequest::FenceTogether { starts }, REQUEST_TIMEOUT).await
    {
        // They are then fenced one by one, and elections may have to wait for more replicas.
        tracing::warn!(%error, "cannot fence the brokers that have crashed");
    }
}
