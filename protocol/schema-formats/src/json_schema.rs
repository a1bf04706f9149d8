//! JSON Schema: the validation of values, and the compatibility of schemas.
//!
//! The `parser` turns documents of any `draft` into one `graph`, whose nodes have the meaning of
//! the draft 2020-12, and whose edges include the references. The `validator` and the check of
//! `compatibility` work on that graph.
//!
//! No library validates: the check needs the graph and a validator of its own for `enum`, and each
//! validation needs a limit on its steps, since references can multiply the work without an end.

mod column_tree;
mod columns;
mod compatibility;
mod draft;
mod example;
mod graph;
mod keywords;
mod lookaround;
mod parser;
mod pattern;
mod relations;
mod validator;

use self::columns::Analysis;
use self::compatibility::Exceptions;
use self::graph::Graph;
use self::validator::{Validator, Validity};
use crate::budget::StepBudget;
use crate::cells::CellTypes;
use crate::column_tree::{ColumnTree, TreeLimits};
use crate::finding::{Incompatibility, Policy};
use crate::source::SchemaWithReferences;
use crate::value::Json;

pub(crate) struct JsonSchema {
    graph: Graph,
    /// The canonical texts of all documents, if the target of a dynamic reference depends on the
    /// way to that reference. The graph has only one of the targets.
    dynamic: Option<Vec<String>>,
}

impl JsonSchema {
    pub(crate) fn compile(source: &SchemaWithReferences) -> Result<Self, String> {
        let root = Json::parse_schema(&source.text)?;
        let mut imports = Vec::new();
        for import in &source.imports {
            let document = Json::parse_schema(&import.text)
                .map_err(|error| parser::in_import(&import.name, error))?;
            imports.push((&*import.name, document));
        }
        let parser::Parsed { graph, is_dynamic } = parser::parse(&root, &imports)?;
        let documents = imports.iter().map(|(_, document)| document).chain([&root]);
        Ok(Self { graph, dynamic: is_dynamic.then(|| documents.map(Json::canonical).collect()) })
    }

    /// An upper estimate of the memory of the nodes and the patterns.
    pub(crate) fn graph_bytes(&self) -> usize {
        size_of_val(self.graph.nodes.as_slice()) + self.graph.patterns.bytes()
    }

    pub(crate) fn cell_types(&self) -> CellTypes {
        columns::cell_types(&self.graph)
    }

    pub(crate) fn column_tree(&self) -> Result<ColumnTree, String> {
        let mut analysis = Analysis::new(&self.graph);
        column_tree::tree(&mut analysis, &[self.graph.root], &mut TreeLimits::new())
    }

    pub(crate) fn example(&self) -> Option<String> {
        example::of_schema(&self.graph)
    }

    pub(crate) fn validate(&self, value: &Json, budget: &mut StepBudget) -> Result<(), String> {
        if self.dynamic.is_some() {
            return Err("cannot validate: a dynamic reference has several targets".to_owned());
        }
        match Validator::judge(&self.graph, self.graph.root, value, budget) {
            Validity::Valid => Ok(()),
            Validity::Invalid(error) => Err(error.into()),
            Validity::Unknown(reason) => Err(format!("cannot validate: {reason}")),
        }
    }

    pub(crate) fn field_names(&self) -> Vec<String> {
        self.graph[self.graph.root].properties.keys().cloned().collect()
    }

    pub(crate) fn check_reading(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        self.compare(writer, policy, Exceptions::Allowed)
    }

    pub(crate) fn reading_risks(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        // A risk blocks no registration, so it needs no advice on an undecided check.
        let findings = self.compare(writer, policy, Exceptions::Reported).into_iter();
        findings.map(|finding| Incompatibility { is_undecided: false, ..finding }).collect()
    }

    fn compare(
        &self,
        writer: &Self,
        policy: Policy,
        exceptions: Exceptions,
    ) -> Vec<Incompatibility> {
        match (&self.dynamic, &writer.dynamic) {
            (None, None) => compatibility::check(&self.graph, &writer.graph, policy, exceptions),
            (reader, writer) if reader == writer => Vec::new(),
            _ => vec![Incompatibility::undecided(".", "a dynamic reference has several targets")],
        }
    }
}
