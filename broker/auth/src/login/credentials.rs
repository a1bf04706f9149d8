//! Finds the credential of a user: the built-in admin's in its file, all others in the metadata.

use std::future::poll_fn;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use thalweg_base::config::AccessConfig;
use thalweg_cluster::{Image, ImagePart, ImageWatch, ImageWatches};
use thalweg_protocol::access::{ADMIN, ScramCredential, ScramHash};
use thalweg_sasl::{decoy_credential, derive_credential, random_bytes};
use thalweg_tls::KeyFile;
use tokio::sync::watch;

use crate::identity::Principal;
use crate::reload::Reloader;

/// The current image, and its successors.
pub(super) type Images = watch::Receiver<Arc<Image>>;

#[derive(Clone)]
pub(super) struct Credentials {
    /// `None` without `access.admin_password_file`.
    admin: Option<watch::Receiver<Arc<Vec<ScramCredential>>>>,
    /// For decoys until the metadata has a key, which it gets with the first user.
    salt_key: [u8; 32],
}

impl Credentials {
    pub(super) fn new(config: &AccessConfig, reloader: &Reloader) -> Result<Self, String> {
        let admin = config.admin_password_file.clone().map(|file| {
            reloader.watch("the password of admin", vec![file.clone()], move || read_admin(&file))
        });
        Ok(Self { admin: admin.transpose()?, salt_key: random_bytes() })
    }

    pub(super) fn find(
        &self,
        user: &str,
        hash: ScramHash,
        images: &Images,
    ) -> Option<ScramCredential> {
        if user == ADMIN {
            let admin = self.admin.as_ref()?.borrow();
            return admin.iter().find(|credential| credential.hash == hash).cloned();
        }
        images.borrow().access().user(user)?.credential(hash).cloned()
    }

    /// The credential against which a login is checked. An unknown user fails at the same step as a
    /// wrong password.
    pub(super) fn find_or_decoy(
        &self,
        user: &str,
        hash: ScramHash,
        images: &Images,
    ) -> ScramCredential {
        let image = Arc::clone(&images.borrow());
        // Derived for every user, so that both cases take the same time.
        let decoy =
            decoy_credential(hash, image.access().salt_key().unwrap_or(&self.salt_key), user);
        self.find(user, hash, images).unwrap_or(decoy)
    }

    pub(super) fn is_current(
        &self,
        user: &str,
        credential: &ScramCredential,
        images: &Images,
    ) -> bool {
        self.find(user, credential.hash, images).is_some_and(|current| current == *credential)
    }

    /// Waits until `user` no longer has `credential`.
    pub(super) async fn replaced(
        &self,
        user: &str,
        credential: &ScramCredential,
        mut images: Images,
        watches: &Arc<ImageWatches>,
    ) {
        let Some(mut admin) = self.admin.clone().filter(|_| user == ADMIN) else {
            let users = watches.watch([ImagePart::Users]);
            while self.is_current(user, credential, &images) {
                next_change(&users, &mut images).await;
            }
            return;
        };
        while self.is_current(user, credential, &images) {
            if admin.changed().await.is_err() {
                // The broker is stopping, and closes its connections in order.
                return std::future::pending().await;
            }
        }
    }
}

/// Waits until the users may have changed. `users` wakes the task, but learns of a new image late.
/// So each poll also looks for a new image, or a response could overtake a new password.
async fn next_change(users: &ImageWatch, images: &mut Images) {
    let mut announced = pin!(users.changed());
    poll_fn(|task| match images.has_changed() {
        Ok(true) => Poll::Ready(()),
        _ => announced.as_mut().poll(task),
    })
    .await;
    images.mark_unchanged();
}

/// The principal that a password for `user` proves.
pub(super) fn principal_of(user: &str) -> Principal {
    if user == ADMIN { Principal::Admin } else { Principal::User(user.into()) }
}

fn read_admin(file: &Path) -> Result<Vec<ScramCredential>, String> {
    let password = KeyFile::read(file).and_then(|file| file.password());
    let password = password.map_err(|error| format!("access.admin_password_file: {error}"))?;
    if password.trim().is_empty() {
        let file = file.display();
        return Err(format!(
            "access.admin_password_file: {file} is empty; write a password into it"
        ));
    }
    if password.trim() != password {
        tracing::warn!(
            file = %file.display(),
            "the password in access.admin_password_file begins or ends with white space, which counts as part of it"
        );
    }
    Ok(ScramHash::ALL.iter().map(|hash| derive_credential(*hash, &password)).collect())
}
