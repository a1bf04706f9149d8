//! Parses an Avro schema into an `AvroLayout`: a table of its types, which refer to each other by
//! position.
//!
//! Defaults, aliases, docs and the spelling of names are not checked here: registries hold schemas
//! that break those rules, and their records are sound.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Index;
use std::sync::Arc;

use serde_json::Value;

use super::logical::{Logical, TimeType};
use crate::cycle::find_cycle;
use crate::error::{cause, short};
use crate::json;
use crate::source::SchemaWithReferences;
use crate::value::Json;

/// Each use of a name repeats its namespace, so the length bounds the memory for a schema.
const NAME_BYTES_MAX: usize = 1024;

/// The position of a type in its [`AvroLayout`]. Types refer to each other in cycles.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct TypeId(usize);

/// Clones are cheap, because each use of a name is a clone of the named type.
#[derive(Clone)]
pub(super) enum Type {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    String,
    Bytes(Logical),
    Fixed(Arc<Fixed>),
    Enum(Arc<Enum>),
    Array(TypeId),
    Map(TypeId),
    /// No branch is a union.
    Union(Arc<[TypeId]>),
    Record(Arc<AvroRecord>),
}

impl Type {
    pub(super) fn named(&self) -> Option<&Name> {
        match self {
            Self::Fixed(fixed) => Some(&fixed.name),
            Self::Enum(declared) => Some(&declared.name),
            Self::Record(record) => Some(&record.name),
            _ => None,
        }
    }

    /// The name that Avro's JSON encoding has for a branch of this type.
    pub(super) fn name(&self) -> &str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::String => "string",
            Self::Bytes(_) => "bytes",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Fixed(fixed) => &fixed.name.full,
            Self::Enum(declared) => &declared.name.full,
            Self::Record(record) => &record.name.full,
        }
    }
}

pub(super) struct Name {
    pub(super) full: String,
    /// As written: an alias without a dot is in the namespace of the name.
    pub(super) aliases: Vec<String>,
    /// The type at the definition of the name. Each use of the name has another id.
    pub(super) definition: TypeId,
}

pub(super) struct Fixed {
    pub(super) name: Name,
    pub(super) size: usize,
    pub(super) logical: Logical,
}

pub(super) struct Enum {
    pub(super) name: Name,
    pub(super) symbols: Vec<String>,
    /// The position of the symbol that stands in for the symbols that only a writer has.
    pub(super) default: Option<usize>,
}

pub(super) struct AvroRecord {
    pub(super) name: Name,
    pub(super) fields: Vec<AvroField>,
}

pub(super) struct AvroField {
    pub(super) name: String,
    /// The name as a string of JSON.
    pub(super) quoted_name: String,
    pub(super) aliases: Vec<String>,
    pub(super) kind: TypeId,
    pub(super) default: Option<Json<'static>>,
}

pub(super) struct AvroLayout {
    pub(super) root: TypeId,
    types: Vec<Type>,
    names: HashMap<String, TypeId>,
    /// The integers that stand for dates and times.
    pub(super) times: BTreeMap<TypeId, TimeType>,
    /// The strings that stand for UUIDs.
    pub(super) uuids: HashSet<TypeId>,
}

impl AvroLayout {
    pub(super) fn parse(source: &SchemaWithReferences) -> Result<Self, String> {
        let mut parser = Parser::default();
        for import in &source.imports {
            let name = &import.name;
            parser.document(&import.text).map_err(|error| cause(format!("{name}: {error}")))?;
        }
        let root = parser.document(&source.text).map_err(cause)?;
        let Parser { types, names, times, uuids, unresolved, .. } = parser;
        match unresolved.first() {
            Some(unknown) => Err(cause(format!("the type {} is not defined", unknown.full_name))),
            None => Ok(Self { root, types, names, times, uuids }),
        }
    }

    pub(super) fn defines(&self, full_name: &str) -> bool {
        self.names.contains_key(full_name)
    }

    /// The branches of a union, or else the type itself.
    pub(super) fn choices<'a>(&'a self, id: &'a TypeId) -> &'a [TypeId] {
        if let Type::Union(branches) = &self[*id] { branches } else { std::slice::from_ref(id) }
    }

    /// The position of the branch with this full name, or of the only branch with this short name.
    pub(super) fn find_branch(&self, branches: &[TypeId], name: &str) -> Option<usize> {
        let names = || branches.iter().map(|branch| self[*branch].name());
        names().position(|full| full == name).or_else(|| {
            let mut matches = names().enumerate().filter(|(_, full)| split_name(full).1 == name);
            matches.next().filter(|_| matches.next().is_none()).map(|(position, _)| position)
        })
    }

    /// Each record, enum and fixed, once.
    pub(super) fn definitions(&self) -> impl Iterator<Item = &Type> {
        let types = self.types.iter().enumerate();
        types
            .filter_map(|(position, kind)| (kind.named()?.definition.0 == position).then_some(kind))
    }

    /// Whether both schemas read the same value from the same bytes.
    pub(super) fn encodes_like(&self, other: &Self) -> bool {
        let mut waiting = vec![(self.root, other.root)];
        let mut seen = HashSet::new();
        while let Some((ours, theirs)) = waiting.pop() {
            let pair = [&self[ours], &other[theirs]];
            if let [Some(ours), Some(theirs)] = pair.map(Type::named)
                && !seen.insert((ours.definition, theirs.definition))
            {
                continue;
            }
            let is_alike = match pair {
                [Type::Array(a), Type::Array(b)] | [Type::Map(a), Type::Map(b)] => {
                    waiting.push((*a, *b));
                    true
                }
                [Type::Union(a), Type::Union(b)] => {
                    waiting.extend(a.iter().copied().zip(b.iter().copied()));
                    a.len() == b.len()
                }
                [Type::Record(a), Type::Record(b)] => {
                    waiting.extend(a.fields.iter().zip(&b.fields).map(|(a, b)| (a.kind, b.kind)));
                    a.fields.iter().map(|it| &it.name).eq(b.fields.iter().map(|it| &it.name))
                }
                [Type::Enum(a), Type::Enum(b)] => a.symbols == b.symbols,
                [Type::Fixed(a), Type::Fixed(b)] => a.size == b.size && a.logical == b.logical,
                [Type::Bytes(a), Type::Bytes(b)] => a == b,
                [a, b] => std::mem::discriminant(a) == std::mem::discriminant(b),
            };
            if !is_alike || pair[0].name() != pair[1].name() {
                return false;
            }
        }
        true
    }

    /// The name of a record that contains itself without a union, an array or a map between.
    pub(super) fn endless_record(&self) -> Option<&str> {
        let contained = |(position, kind): (usize, &Type)| match kind {
            Type::Record(record) if record.name.definition.0 == position => {
                record.fields.iter().map(|field| field.kind.0).collect()
            }
            Type::Record(record) => vec![record.name.definition.0],
            _ => Vec::new(),
        };
        let successors: Vec<_> = self.types.iter().enumerate().map(contained).collect();
        Some(self.types[*find_cycle(&successors)?.first()?].name())
    }
}

impl Index<TypeId> for AvroLayout {
    type Output = Type;

    #[inline]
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
    times: BTreeMap<TypeId, TimeType>,
    uuids: HashSet<TypeId>,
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
            ("int", _) => Type::Int,
            ("long", _) => Type::Long,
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
                let placeholder = self.add(Type::Null);
                let full_name = qualify(name, namespace)?;
                self.unresolved.push(NameUse { placeholder, full_name, name: name.to_owned() });
                return Ok(placeholder);
            }
        };
        let time = TimeType::of(schema).filter(|_| matches!(parsed, Type::Int | Type::Long));
        let is_uuid = matches!(parsed, Type::String) && Logical::of(schema) == Logical::Uuid;
        let id = self.add(parsed);
        self.times.extend(time.map(|time| (id, time)));
        self.uuids.extend(is_uuid.then_some(id));
        Ok(id)
    }

    fn union(&mut self, branches: &[Value], namespace: &str) -> Result<TypeId, String> {
        let branches = branches.iter().map(|branch| self.schema(branch, namespace));
        let branches: Arc<[TypeId]> = branches.collect::<Result<_, _>>()?;
        if branches.iter().any(|branch| matches!(self.types[branch.0], Type::Union(_))) {
            return Err("a union contains another union".to_owned());
        }
        let has_string = branches.iter().any(|branch| matches!(self.types[branch.0], Type::String));
        for branch in &*branches {
            self.times.entry(*branch).and_modify(|time| time.is_beside_string = has_string);
        }
        Ok(self.add(Type::Union(branches)))
    }

    fn definition(&mut self, kind: &str, schema: &Value, outer: &str) -> Result<TypeId, String> {
        let name = schema["name"].as_str().ok_or_else(|| format!("a type {kind} has no name"))?;
        let full = qualify(name, schema["namespace"].as_str().unwrap_or(outer))?;
        let lacks = |attribute| format!("the {kind} {full} has no valid {attribute}");
        let id = self.add(Type::Null);
        let name = Name { full: full.clone(), aliases: aliases(schema), definition: id };
        self.types[id.0] = match kind {
            "enum" => {
                let symbols = serde_json::from_value::<Vec<String>>(schema["symbols"].clone());
                let symbols = symbols.map_err(|_| lacks("symbols"))?;
                let default = symbols.iter().position(|symbol| schema["default"] == **symbol);
                Type::Enum(Arc::new(Enum { name, symbols, default }))
            }
            "fixed" => {
                let size = schema["size"].as_u64().and_then(|size| size.try_into().ok());
                let size = size.ok_or_else(|| lacks("size"))?;
                Type::Fixed(Arc::new(Fixed { name, size, logical: Logical::of(schema) }))
            }
            _ => {
                let mut fields = Vec::new();
                for field in schema["fields"].as_array().ok_or_else(|| lacks("fields"))? {
                    let field_name = field["name"].as_str().ok_or_else(|| lacks("fields"))?;
                    fields.push(self.field(field_name, field, split_name(&full).0)?);
                }
                Type::Record(Arc::new(AvroRecord { name, fields }))
            }
        };
        self.names.insert(full, id);
        Ok(id)
    }

    fn field(&mut self, name: &str, field: &Value, namespace: &str) -> Result<AvroField, String> {
        let kind = self.schema(&field["type"], namespace);
        let kind = kind.map_err(|error| format!("field {}: {error}", short(name)))?;
        let default = field.get("default").map(Value::to_string);
        let default = default.and_then(|text| Json::parse_schema(&text).ok().map(Json::into_owned));
        Ok(AvroField {
            name: name.to_owned(),
            quoted_name: json::quoted(name),
            aliases: aliases(field),
            kind,
            default,
        })
    }

    fn add(&mut self, added: Type) -> TypeId {
        self.types.push(added);
        TypeId(self.types.len() - 1)
    }
}

fn aliases(schema: &Value) -> Vec<String> {
    let aliases = schema["aliases"].as_array().into_iter().flatten();
    aliases.filter_map(Value::as_str).map(str::to_owned).collect()
}

/// The namespace and the short name.
pub(super) fn split_name(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}

pub(super) fn qualify(name: &str, namespace: &str) -> Result<String, String> {
    if name.len() + namespace.len() > NAME_BYTES_MAX {
        Err(format!("a name exceeds {NAME_BYTES_MAX} bytes"))
    } else if name.contains('.') || namespace.is_empty() {
        Ok(name.trim_start_matches('.').to_owned())
    } else {
        Ok(format!("{namespace}.{name}"))
    }
}
