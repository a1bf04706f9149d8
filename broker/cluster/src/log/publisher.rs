//! Publishes new images and calls the watchers, always in the same order.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::watch;

use crate::metadata::image::Image;

type Watcher = Box<dyn FnMut(&Arc<Image>) + Send>;

/// Holds the current image. One thread publishes; any thread reads.
pub struct Publisher {
    current: Arc<ArcSwap<Image>>,
    watchers: Vec<(&'static str, Watcher)>,
    newest: watch::Sender<Arc<Image>>,
}

impl Publisher {
    pub fn new(image: Arc<Image>) -> Self {
        Self {
            current: Arc::new(ArcSwap::new(Arc::clone(&image))),
            watchers: Vec::new(),
            newest: watch::Sender::new(image),
        }
    }

    /// Adds a watcher after the existing ones. `name` identifies it in logs. It is called for every
    /// image after the initial one, on the metadata thread: it must return quickly, and must not
    /// wait for a response of the metadata handle, because the same thread would have to send it
    /// (deadlock).
    #[must_use]
    pub fn watched_by(
        mut self,
        name: &'static str,
        watcher: impl FnMut(&Arc<Image>) + Send + 'static,
    ) -> Self {
        self.watchers.push((name, Box::new(watcher)));
        self
    }

    /// Replaces the image, then calls the watchers in order, then notifies the subscribers.
    pub(crate) fn publish(&mut self, image: Arc<Image>) {
        let before = self.current.swap(Arc::clone(&image));
        assert!(before.index() < image.index(), "images are published in the order of the log");
        for (_, watcher) in &mut self.watchers {
            watcher(&image);
        }
        self.newest.send_replace(image);
    }

    /// The location of the current image, for readers.
    pub(crate) fn current(&self) -> Arc<ArcSwap<Image>> {
        Arc::clone(&self.current)
    }

    /// Notifies about newer images; intermediate ones may be skipped.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.newest.subscribe()
    }
}

impl fmt::Debug for Publisher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.watchers.iter().map(|(name, _)| *name).collect();
        f.debug_struct("Publisher").field("watchers", &names).finish_non_exhaustive()
    }
}
