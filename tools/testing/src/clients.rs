//! The clients that the fixtures hand out.

use thalweg_client::{Client, ClientBuilder};

pub(crate) fn client_builder(bootstrap: &str) -> ClientBuilder {
    Client::builder().bootstrap(bootstrap).client_name("test")
}

pub(crate) fn build_client(builder: ClientBuilder) -> Client {
    builder.build().unwrap_or_else(|error| panic!("cannot make a client: {error}"))
}
