//! Renders the metrics once at a time, for all requests that arrived before the rendering began.
//!
//! With many partitions a rendering takes some MiB and milliseconds. Clients that ask without pause
//! use at most half a core and the memory of one text.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The last text, and the number of renderings.
#[derive(Debug, Default)]
pub(super) struct Rendering {
    begun: AtomicU64,
    last: Arc<Mutex<Rendered>>,
}

#[derive(Debug, Default)]
struct Rendered {
    number: u64,
    text: Bytes,
    /// When the next rendering may begin: after a pause as long as the last one took.
    next: Option<Instant>,
}

impl Rendering {
    /// Returns a text whose rendering began after this call, or `None` if the rendering failed,
    /// which is logged.
    pub(super) async fn text(
        &self,
        render: impl FnOnce() -> String + Send + 'static,
    ) -> Option<Bytes> {
        let begun = self.begun.load(Ordering::Acquire);
        let mut last = Arc::clone(&self.last).lock_owned().await;
        if last.number > begun {
            return Some(last.text.clone());
        }
        if let Some(next) = last.next {
            tokio::time::sleep_until(next).await;
        }
        let number = self.begun.fetch_add(1, Ordering::AcqRel) + 1;
        // Run on another thread, because the rendering asks disks for their free space and a disk
        // may not respond: control traffic must not wait for it. The lock is held until the
        // rendering ends, even if no request waits for it any more.
        let rendered = tokio::task::spawn_blocking(move || {
            let began = Instant::now();
            last.text = Bytes::from(render());
            // Only now, so that waiting requests do not take the old text after a panic.
            last.number = number;
            let ended = Instant::now();
            last.next = Some(ended + (ended - began));
            last.text.clone()
        });
        match rendered.await {
            Ok(text) => Some(text),
            Err(error) => {
                tracing::error!(%error, "the metrics cannot be shown");
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;
    use std::sync::mpsc::channel;

    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn requests_during_rendering_share_the_next() {
        let rendering = Arc::new(Rendering::default());
        let made = Arc::new(AtomicUsize::new(0));
        let (go_on, wait) = channel();
        let first = {
            let rendering = Arc::clone(&rendering);
            let made = Arc::clone(&made);
            tokio::spawn(async move {
                let render = move || {
                    wait.recv().unwrap();
                    format!("text {}", made.fetch_add(1, Ordering::Relaxed))
                };
                rendering.text(render).await
            })
        };
        while rendering.begun.load(Ordering::Acquire) == 0 {
            tokio::task::yield_now().await;
        }
        let others = join_all((0..10).map(|_| {
            let made = Arc::clone(&made);
            rendering.text(move || format!("text {}", made.fetch_add(1, Ordering::Relaxed)))
        }));
        tokio::pin!(others);
        assert!(futures_util::poll!(&mut others).is_pending());
        go_on.send(()).unwrap();
        assert_eq!(first.await.unwrap().unwrap(), "text 0");
        assert!(others.await.iter().all(|text| text.as_deref() == Some(b"text 1")));
        // A later request never gets an earlier text.
        assert_eq!(rendering.text(|| "text 2".to_owned()).await.unwrap(), "text 2");
        assert_eq!(made.load(Ordering::Relaxed), 2);
    }

    #[tokio::test]
    async fn waiting_request_gets_a_new_text_after_a_panic() {
        let rendering = Rendering::default();
        let held = Arc::clone(&rendering.last).lock_owned().await;
        let failing = rendering.text(|| panic!("no figures"));
        let waiting = rendering.text(|| "new".to_owned());
        tokio::pin!(failing, waiting);
        assert!(futures_util::poll!(&mut failing).is_pending());
        assert!(futures_util::poll!(&mut waiting).is_pending());
        drop(held);
        assert_eq!(failing.await, None);
        assert_eq!(waiting.await.unwrap(), "new");
    }

    #[tokio::test]
    async fn rendering_continues_after_panic() {
        let rendering = Rendering::default();
        assert_eq!(rendering.text(|| panic!("no figures")).await, None);
        assert_eq!(rendering.text(|| "again".to_owned()).await.unwrap(), "again");
    }
}
