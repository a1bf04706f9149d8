//! Copies a live cluster with Kafka's protocol into mirrors of Thalweg, at the same offsets.
//!
//! This package is internal to Thalweg: any release may change its API.

pub mod source;
