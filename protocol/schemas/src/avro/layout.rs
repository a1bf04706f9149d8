//! The parts of an Avro schema that reading its own records needs.
//!
//! Defaults, aliases, docs and the spelling of names are never checked: registries hold schemas
//! that break those rules, and their records are sound.

use std::collections::HashMap;
use std::ops::Index;
use std::sync::Arc;

use serde_json::Value;

use super::logical::Logical;
use crate::error::cause;
use crate::json;
use crate::source::Source;

/// Each use of a name repeats its namespace, so the length bounds the memory for a schema.
const NAME_BYTES_MAX: usize = 1024;

/// The position of a type in its [`Layout`]. Types refer to each other in cycles.
#[derive(Clone, Copy)]
pub(super) struct TypeId(usize);

/// Clones are cheap, because each use of a name is a clone of the named type.
#[derive(Clone)]
pub(super) enum Type {
    Null,
    Boolean,
    /// `int` and `long` have the same encoding.
    Integer,
    Float,
    Double,
    String,
    Bytes(Logical),
    Fixed(usize, Logical),
    Enum(Arc<[String]>),
    Array(TypeId),
    Map(TypeId),
    /// No branch is a union.
    Union(Arc<[TypeId]>),
    Record(Arc<Record>),
}

pub(super) struct Record {
    pub(super) name: String,
    pub(super) fields: Vec<(String, TypeId)>,
}

pub(super) struct Layout {
    pub(super) root: TypeId,
    types: Vec<Type>,
}

impl Layout {
    pub(super) fn parse(source: &Source) -> Result<Self, String> {
        let mut parser = Parser::default();
        for import in &source.imports {
            let name = &import.name;
            parser.document(&import.text).map_err(|error| cause(format!("{name}: {error}")))?;
        }
        let root = parser.document(&source.text).map_err(cause)?;
        match parser.unresolved.first() {
            Some(unknown) => Err(cause(format!("the type {} is not defined", unknown.full_name))),
            None => Ok(Self { root, types: parser.types }),
        }
    }
}

impl Index<TypeId> for Layout {
    type Output = Type;

    fn index(&self, id: TypeId) -> &Type {
        &self.types[id.0]
    }
}

#[derive(Default)]
struct Parser {
    types: Vec<Type>,
    /// The latest definition of each full name.
    names: HashMap<String, TypeId>,
    unresolved: Vec<NameUse>,
}

/// A use of a name, whose type is a placeholder until the name is defined.
struct NameUse {
    placeholder: TypeId,
    full_name: String,
    /// The name as written, which may also mean a type without a namespace.
    name: String,
}

impl Parser {
    fn document(&mut self, text: &str) -> Result<TypeId, String> {
        let schema = serde_json::from_str(&json::standard(text)?).map_err(cause)?;
        let root = self.schema(&schema, "")?;
        self.unresolved.retain(|used| {
            let named = self.names.get(&used.full_name).or_else(|| self.names.get(&used.name));
            if let Some(named) = named {
                self.types[used.placeholder.0] = self.types[named.0].clone();
            }
            named.is_none()
        });
        Ok(root)
    }

    fn schema(&mut self, schema: &Value, namespace: &str) -> Result<TypeId, String> {
        if let Value::Array(branches) = schema {
            return self.union(branches, namespace);
        }
        let kind = match schema.get("type").unwrap_or(schema) {
            Value::String(kind) => kind.as_str(),
            inner if schema.get("type").is_some() => return self.schema(inner, namespace),
            _ => return Err(format!("expected an Avro type, found {schema}")),
        };
        let parsed = match (kind, schema.is_object()) {
            ("null", _) => Type::Null,
            ("boolean", _) => Type::Boolean,
            ("int" | "long", _) => Type::Integer,
            ("float", _) => Type::Float,
            ("double", _) => Type::Double,
            ("string", _) => Type::String,
            ("bytes", _) => Type::Bytes(Logical::of(schema)),
            ("array", true) => Type::Array(self.schema(&schema["items"], namespace)?),
            ("map", true) => Type::Map(self.schema(&schema["values"], namespace)?),
            ("record" | "error" | "enum" | "fixed", true) => {
                return self.definition(kind, schema, namespace);
            }
            (name, _) => {
                let (placeholder, full_name) = (self.add(Type::Null), qualify(name, namespace)?);
                self.unresolved.push(NameUse { placeholder, full_name, name: name.to_owned() });
                return Ok(placeholder);
            }
        };
        Ok(self.add(parsed))
    }

    fn union(&mut self, branches: &[Value], namespace: &str) -> Result<TypeId, String> {
        let branches = branches.iter().map(|branch| self.schema(branch, namespace));
        let branches: Arc<[TypeId]> = branches.collect::<Result<_, _>>()?;
        if branches.iter().any(|branch| matches!(self.types[branch.0], Type::Union(_))) {
            return Err("a union contains another union".to_owned());
        }
        Ok(self.add(Type::Union(branches)))
    }

    fn definition(&mut self, kind: &str, schema: &Value, outer: &str) -> Result<TypeId, String> {
        let name = schema["name"].as_str().ok_or_else(|| format!("a type {kind} has no name"))?;
        let name = qualify(name, schema["namespace"].as_str().unwrap_or(outer))?;
        let lacks = |attribute| format!("the {kind} {name} has no valid {attribute}");
        let defined = match kind {
            "enum" => {
                let symbols = serde_json::from_value::<Vec<String>>(schema["symbols"].clone());
                Type::Enum(symbols.map_err(|_| lacks("symbols"))?.into())
            }
            "fixed" => {
                let size = schema["size"].as_u64().and_then(|size| size.try_into().ok());
                Type::Fixed(size.ok_or_else(|| lacks("size"))?, Logical::of(schema))
            }
            _ => {
                let namespace = name.rsplit_once('.').map_or("", |(namespace, _)| namespace);
                let mut fields = Vec::new();
                for field in schema["fields"].as_array().ok_or_else(|| lacks("fields"))? {
                    let field_name = field["name"].as_str().ok_or_else(|| lacks("fields"))?;
                    fields.push((field_name.to_owned(), self.schema(&field["type"], namespace)?));
                }
                Type::Record(Arc::new(Record { name: name.clone(), fields }))
            }
        };
        let id = self.add(defined);
        self.names.insert(name, id);
        Ok(id)
    }

    fn add(&mut self, added: Type) -> TypeId {
        self.types.push(added);
        TypeId(self.types.len() - 1)
    }
}

fn qualify(name: &str, namespace: &str) -> Result<String, String> {
    if name.len() + namespace.len() > NAME_BYTES_MAX {
        Err(format!("a name exceeds {NAME_BYTES_MAX} bytes"))
    } else if name.contains('.') || namespace.is_empty() {
        Ok(name.trim_start_matches('.').to_owned())
    } else {
        Ok(format!("{namespace}.{name}"))
    }
}
