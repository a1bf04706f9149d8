//! The awkward topics: every reader returns exactly the records of a plain model, or says what it
//! has left out and why.
//!
//! `model` lists what each offset of each topic holds, `site` builds these topics in real brokers,
//! `readers` reads them in every way that the product has, and `checks` compares. A new state of a
//! log joins the model, and a new reader joins the readers.

mod checks;
mod model;
mod readers;
mod site;
