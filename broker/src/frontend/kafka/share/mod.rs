//! Share groups, which are queues: fetches and acknowledgements, members, and start offsets.

mod members;
mod offsets;
mod receive;
