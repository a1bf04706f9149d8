//! Interprets Protobuf options such as `[deprecated = true]`. `encode` turns them into the bytes of
//! a descriptor, the compiled form of a file. `spell` decodes those bytes again, which gives the
//! same text for all spellings of an option.
//!
//! An option without a declaration, or with a value that does not fit, stays in a text as it was
//! written. It has no number, so a descriptor lacks it. Likewise a text lacks the unknown numbers
//! of a descriptor.

use std::collections::BTreeMap;

use prost_types::field_descriptor_proto::Type;

use crate::budget::StepBudget;
use crate::error::short;
use crate::protobuf::catalog::{
    Catalog, CatalogField, CatalogMessage, Encoding, FieldKind, candidates,
};
use crate::protobuf::syntax::constant::{
    Assignment, Constant, OptionPathStep, boolean, float, integer,
};
use crate::protobuf::syntax::tree::Options;
use crate::protobuf::wire::{self, WireValue};

/// The levels of an option that Protobuf's libraries decode.
const DEPTH_MAX: usize = 100;

/// The kind of declaration that has the options, as `descriptor.proto` names it.
#[derive(Clone, Copy, Debug)]
pub(super) enum DeclarationKind {
    File,
    Message,
    Field,
    Oneof,
    Enum,
    EnumValue,
    Service,
    Method,
}

pub(super) struct Interpreter<'a> {
    catalog: &'a Catalog,
    /// One byte of a descriptor can stand for a long name, and one name is sought in many scopes.
    budget: StepBudget,
}

impl<'a> Interpreter<'a> {
    pub(super) fn new(catalog: &'a Catalog) -> Self {
        Self { catalog, budget: StepBudget::default() }
    }

    /// The bytes of the options, and the options that have no bytes.
    pub(super) fn encode<'o>(
        &mut self,
        owner: DeclarationKind,
        scope: &str,
        options: &'o Options,
    ) -> Result<(Vec<u8>, Vec<&'o Assignment>), String> {
        let mut bytes = options.encoded.clone();
        let mut others = Vec::new();
        for option in &options.written {
            if option.depth() > DEPTH_MAX {
                return Err(format!("an option in {:?} is nested too deeply", short(scope)));
            }
            match self.encode_member(self.declaration(owner)?, scope, &option.path, &option.value) {
                Some(encoded) => bytes.extend(encoded),
                None => others.push(option),
            }
            // `encode_member` also returns `None` if the budget is exhausted, which must be an
            // error.
            self.spend(0)?;
        }
        Ok((bytes, others))
    }

    /// The declared options by number, and then the others by name.
    pub(super) fn spell(
        &mut self,
        owner: DeclarationKind,
        scope: &str,
        options: &Options,
    ) -> Result<Vec<Assignment>, String> {
        let (bytes, mut others) = self.encode(owner, scope, options)?;
        let mut spelled = self.decode(self.declaration(owner)?, &bytes, 0)?;
        others.sort_by_key(|option| &option.path);
        spelled.extend(others.into_iter().cloned());
        Ok(spelled)
    }

    /// The one spelling of a field's default; `None` if the value does not fit the type.
    pub(super) fn default(&self, kind: FieldKind, value: &Constant) -> Option<Constant> {
        match (kind, value) {
            // Confluent prints a default of bytes without quotes.
            (FieldKind::Scalar(Type::Bytes), Constant::Literal(text)) => {
                Some(Constant::Bytes(text.clone().into_bytes()))
            }
            _ => self.decode_scalar(kind, self.encode_scalar(kind, value)?),
        }
    }

    fn declaration(&self, owner: DeclarationKind) -> Result<&'a CatalogMessage, String> {
        let name = format!("google.protobuf.{owner:?}Options");
        self.catalog.message(&name).ok_or_else(|| format!("{name} is not defined"))
    }

    fn spend(&mut self, bytes: usize) -> Result<(), String> {
        let is_allowed = self.budget.spend_bytes(bytes);
        is_allowed.then_some(()).ok_or_else(|| "the options are too large".to_owned())
    }

    fn number(
        &mut self,
        message: &CatalogMessage,
        scope: &str,
        step: &OptionPathStep,
    ) -> Option<u32> {
        let find = |name: &str| message.numbers.get(name).copied();
        match step {
            // A group has the name of its type.
            OptionPathStep::Field(name) => find(name).or_else(|| {
                find(&name.to_lowercase())
                    .filter(|number| message.fields[number].encoding == Encoding::Group)
            }),
            OptionPathStep::Extension(name) => candidates(scope, name)
                .take_while(|full_name| self.budget.spend_bytes(full_name.len()))
                .find_map(|full_name| find(&format!("[{full_name}]"))),
        }
    }

    fn encode_member(
        &mut self,
        message: &CatalogMessage,
        scope: &str,
        path: &[OptionPathStep],
        value: &Constant,
    ) -> Option<Vec<u8>> {
        let (step, rest) = path.split_first()?;
        let number = self.number(message, scope, step)?;
        let field = &message.fields[&number];
        let values = match value {
            Constant::List(items) if rest.is_empty() && field.is_repeated => items,
            single => std::slice::from_ref(single),
        };
        let mut bytes = Vec::new();
        for value in values {
            let FieldKind::Message(id) = field.kind else {
                let scalar = self.encode_scalar(field.kind, value).filter(|_| rest.is_empty())?;
                scalar.write(number, &mut bytes);
                continue;
            };
            let inner = self.encode_message(&self.catalog[id], scope, rest, value)?;
            if field.encoding == Encoding::Group {
                wire::write_group(number, &inner, &mut bytes);
            } else {
                WireValue::Bytes(&inner).write(number, &mut bytes);
            }
        }
        Some(bytes)
    }

    /// The value is that of the whole message, unless the path leads to a member.
    fn encode_message(
        &mut self,
        message: &CatalogMessage,
        scope: &str,
        path: &[OptionPathStep],
        value: &Constant,
    ) -> Option<Vec<u8>> {
        let ([], Constant::Message(members)) = (path, value) else {
            return self.encode_member(message, scope, path, value);
        };
        let mut bytes = Vec::new();
        for member in members {
            bytes.extend(self.encode_member(message, scope, &member.path, &member.value)?);
        }
        Some(bytes)
    }

    fn encode_scalar<'v>(&self, kind: FieldKind, value: &'v Constant) -> Option<WireValue<'v>> {
        let literal = match (kind, value) {
            (FieldKind::Scalar(Type::String | Type::Bytes), Constant::Bytes(bytes)) => {
                return Some(WireValue::Bytes(bytes));
            }
            (_, Constant::Literal(literal)) => literal,
            _ => return None,
        };
        match kind {
            FieldKind::Scalar(Type::Bool) => Some(WireValue::Varint(boolean(literal)?.into())),
            FieldKind::Scalar(Type::Float) => {
                Some(WireValue::Fixed32(float::<f32>(literal)?.to_bits()))
            }
            FieldKind::Scalar(Type::Double) => {
                Some(WireValue::Fixed64(float::<f64>(literal)?.to_bits()))
            }
            FieldKind::Scalar(scalar) => WireValue::of_integer(scalar, integer(literal)?),
            FieldKind::Enum(id) => {
                let named = self.catalog[id].numbers.get(literal).map(|it| i128::from(*it));
                WireValue::of_integer(Type::Int32, named.or_else(|| integer(literal))?)
            }
            FieldKind::Message(_) | FieldKind::Unknown => None,
        }
    }

    fn decode(
        &mut self,
        message: &CatalogMessage,
        bytes: &[u8],
        depth: usize,
    ) -> Result<Vec<Assignment>, String> {
        if depth > DEPTH_MAX {
            return Err("an option is nested too deeply".to_owned());
        }
        let read = wire::read_all(bytes).unwrap_or_default();
        let mut fields: BTreeMap<_, _> =
            read.iter().map(|(number, values)| (number, values.to_vec())).collect();
        // Confluent's parser needs both parts of an entry, also if they are empty.
        if message.is_map_entry {
            for (number, field) in message.fields.range(1..=2) {
                fields
                    .entry(*number)
                    .or_insert_with(|| vec![WireValue::zero(descriptor_type(field.kind))]);
            }
        }
        let mut members = Vec::new();
        for (number, values) in &fields {
            let Some(field) = message.fields.get(number) else { continue };
            let omits_zero = field.encoding == Encoding::UnlessZero && !message.is_map_entry;
            if omits_zero && values.last().is_some_and(|value| value.is_zero()) {
                continue;
            }
            let step = self.step(field, depth);
            for value in self.decode_field(field, values, depth)? {
                self.spend(field.name.len())?;
                members.push(Assignment { path: vec![step.clone()], value });
            }
        }
        Ok(members)
    }

    /// Only the name of a whole option can begin with a dot.
    fn step(&self, field: &CatalogField, depth: usize) -> OptionPathStep {
        let extension = field.name.strip_prefix('[').and_then(|name| name.strip_suffix(']'));
        match (extension, field.encoding) {
            (Some(name), _) if depth == 0 => OptionPathStep::Extension(format!(".{name}")),
            (Some(name), _) => OptionPathStep::Extension(name.to_owned()),
            (None, Encoding::Group) => OptionPathStep::Field(
                self.catalog.type_name(field.kind).rsplit('.').take(1).collect(),
            ),
            (None, _) => OptionPathStep::Field(field.name.clone()),
        }
    }

    fn decode_field(
        &mut self,
        field: &CatalogField,
        values: &[WireValue<'_>],
        depth: usize,
    ) -> Result<Vec<Constant>, String> {
        let FieldKind::Message(id) = field.kind else { return self.decode_scalars(field, values) };
        let message = &self.catalog[id];
        let parts = values.iter().filter_map(|value| match value {
            WireValue::Bytes(bytes) => Some(*bytes),
            _ => None,
        });
        let mut decode = |bytes: &[u8]| {
            self.spend(bytes.len())?;
            self.decode(message, bytes, depth + 1).map(Constant::Message)
        };
        if !field.is_repeated {
            return Ok(vec![decode(&parts.collect::<Vec<_>>().concat())?]);
        }
        let mut items = parts.map(decode).collect::<Result<Vec<_>, _>>()?;
        if message.is_map_entry {
            items.sort_by_cached_key(ToString::to_string);
        }
        Ok(items)
    }

    fn decode_scalars(
        &mut self,
        field: &CatalogField,
        values: &[WireValue<'_>],
    ) -> Result<Vec<Constant>, String> {
        let mut constants = Vec::new();
        for value in values {
            for item in value.unpack(descriptor_type(field.kind)).unwrap_or_else(|| vec![*value]) {
                let Some(constant) = self.decode_scalar(field.kind, item) else { continue };
                if let Constant::Literal(literal) = &constant {
                    self.spend(literal.len())?;
                }
                if !field.is_repeated {
                    constants.clear();
                }
                constants.push(constant);
            }
        }
        Ok(constants)
    }

    fn decode_scalar(&self, kind: FieldKind, value: WireValue<'_>) -> Option<Constant> {
        Some(Constant::Literal(match (kind, value) {
            (FieldKind::Scalar(Type::String | Type::Bytes), WireValue::Bytes(bytes)) => {
                return Some(Constant::Bytes(bytes.to_vec()));
            }
            (FieldKind::Scalar(Type::Bool), WireValue::Varint(bits)) => (bits != 0).to_string(),
            (FieldKind::Scalar(Type::Float), WireValue::Fixed32(bits)) => {
                format!("{:?}", f32::from_bits(bits)).to_lowercase()
            }
            (FieldKind::Scalar(Type::Double), WireValue::Fixed64(bits)) => {
                format!("{:?}", f64::from_bits(bits)).to_lowercase()
            }
            (FieldKind::Scalar(scalar), _) => value.integer(scalar)?.to_string(),
            (FieldKind::Enum(id), _) => {
                let number = i32::try_from(value.integer(Type::Int32)?).ok()?;
                self.catalog[id].symbols.get(&number).cloned().unwrap_or_else(|| number.to_string())
            }
            (FieldKind::Message(_) | FieldKind::Unknown, _) => return None,
        }))
    }
}

/// The type that a descriptor has for a field that is no group.
pub(super) const fn descriptor_type(kind: FieldKind) -> Type {
    match kind {
        FieldKind::Scalar(scalar) => scalar,
        FieldKind::Enum(_) => Type::Enum,
        FieldKind::Message(_) | FieldKind::Unknown => Type::Message,
    }
}
