//! The guarantees that several defects break, each as a part of the message of its check.

/// An acknowledged record is committed, at the acknowledged offset.
pub const ACKNOWLEDGED: &str = "is acknowledged at";

/// Every replica that could be elected holds every committed record.
pub const ELECTABLE: &str = "and holds the first";

/// Every replica that could be elected knows the last committed batch of each producer.
pub const PRODUCERS: &str = "may be elected and knows sequence";
