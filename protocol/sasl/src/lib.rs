//! The mechanisms of SASL as pure state machines, for broker and client.
