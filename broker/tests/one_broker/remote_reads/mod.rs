//! Reads of records that only the store has, with a folder or a mock of S3 as the store. Most tests
//! use single requests of Kafka's protocol, because a client's retries would hide a wrong response.

mod damage;
mod fetches;
mod lookups;
mod queues;
mod setup;
