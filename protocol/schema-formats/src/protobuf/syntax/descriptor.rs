//! Reads a compiled Protobuf file (`FileDescriptorProto`) into the same tree as a parsed text. The
//! types of `prost-types` are unfit, because they drop custom options.

use std::collections::HashSet;
use std::ops::RangeInclusive;

use prost::Message as _;
use prost_types::UninterpretedOption;
use prost_types::field_descriptor_proto::{Label, Type};

use super::constant::{Assignment, Constant, quote};
use super::numbers::{self, ScopeNumbers};
use super::scanner::{Scanner, is_in_literal, unescape};
use super::tree::{
    Argument, DEPTH_MAX, DeclaredField, DeclaredMessage, Dependency, Enum, FieldType, File, Method,
    Oneof, Options, Reserved, Scope, Service, Symbol, Visibility,
};
use crate::error::{cause, short};
use crate::protobuf::wire::{self, FieldValues, WireValue};

pub(crate) fn decode(bytes: &[u8]) -> Result<File, String> {
    let parts = Parts::of(bytes)?;
    let syntax = parts.text(numbers::FILE_SYNTAX)?.unwrap_or_default();
    Ok(File {
        name: parts.name()?,
        compiled_name: Some(parts.name()?),
        package: parts.text(numbers::FILE_PACKAGE)?.unwrap_or_default(),
        imports: imports(&parts)?,
        options: parts.options(numbers::FILE_OPTIONS)?,
        scope: scope(&parts, &numbers::FILE_SCOPE, syntax == "proto3", 0)?,
        services: parts.each(numbers::FILE_SERVICES, service)?,
        syntax,
    })
}

fn imports(file: &Parts<'_>) -> Result<Vec<Dependency>, String> {
    let public: HashSet<_> = file.integers(numbers::FILE_PUBLIC_IMPORTS).collect();
    let weak: HashSet<_> = file.integers(numbers::FILE_WEAK_IMPORTS).collect();
    let import = |(path, position)| {
        let visibility = match (public.contains(&position), weak.contains(&position)) {
            (true, _) => Visibility::Public,
            (false, true) => Visibility::Weak,
            (false, false) => Visibility::Private,
        };
        Dependency { path, visibility }
    };
    Ok(file.texts(numbers::FILE_IMPORTS)?.into_iter().zip(0..).map(import).collect())
}

fn scope(
    parts: &Parts<'_>,
    numbers: &ScopeNumbers,
    is_proto3: bool,
    depth: usize,
) -> Result<Scope, String> {
    if depth > DEPTH_MAX {
        return Err(format!("more than {DEPTH_MAX} messages are nested"));
    }
    let extension = |parts: &Parts<'_>| {
        let extendee = Some(parts.text(numbers::FIELD_EXTENDEE)?.unwrap_or_default());
        Ok(DeclaredField { extendee, oneof: None, ..field(parts, is_proto3)? })
    };
    Ok(Scope {
        messages: parts.each(numbers.messages, |parts| message(parts, is_proto3, depth + 1))?,
        enums: parts.each(numbers.enums, enumeration)?,
        extensions: parts.each(numbers.extensions, extension)?,
    })
}

fn message(parts: &Parts<'_>, is_proto3: bool, depth: usize) -> Result<DeclaredMessage, String> {
    let oneof = |parts: &Parts<'_>| {
        Ok(Oneof { name: parts.name()?, options: parts.options(numbers::ONEOF_OPTIONS)? })
    };
    let message = DeclaredMessage {
        name: parts.name()?,
        is_implied: false,
        options: parts.options(numbers::MESSAGE_OPTIONS)?,
        fields: parts.each(numbers::MESSAGE_FIELDS, |parts| field(parts, is_proto3))?,
        oneofs: parts.each(numbers::MESSAGE_ONEOFS, oneof)?,
        scope: scope(parts, &numbers::MESSAGE_SCOPE, is_proto3, depth)?,
        reserved: Reserved {
            ranges: parts.ranges(numbers::MESSAGE_RESERVED_RANGES, 1)?,
            names: parts.texts(numbers::MESSAGE_RESERVED_NAMES)?,
        },
        extension_ranges: parts.ranges(numbers::MESSAGE_EXTENSION_RANGES, 1)?,
    };
    if message.fields.iter().any(|field| field.oneof >= Some(message.oneofs.len())) {
        return Err(format!("a field of {} names no oneof of its message", short(&message.name)));
    }
    Ok(message)
}

fn field(parts: &Parts<'_>, is_proto3: bool) -> Result<DeclaredField, String> {
    let name = parts.name()?;
    let declared = Type::try_from(parts.integer(numbers::FIELD_TYPE)).unwrap_or(Type::Double);
    let type_name = parts.text(numbers::FIELD_TYPE_NAME)?.unwrap_or_default();
    let kind = match (declared, type_name.is_empty()) {
        (Type::Group, _) => FieldType::Group(type_name),
        (Type::Message | Type::Enum, _) | (_, false) => FieldType::Named(type_name),
        (scalar, true) => FieldType::Scalar(scalar),
    };
    // A compiler makes up a `oneof` for each `optional` of proto3.
    let is_optional = parts.integer(numbers::FIELD_PROTO3_OPTIONAL) != 0;
    let oneof = parts.integers(numbers::FIELD_ONEOF).last().filter(|_| !is_optional);
    let label = Label::try_from(parts.integer(numbers::FIELD_LABEL)).unwrap_or(Label::Optional);
    let has_label = label != Label::Optional || is_optional || (!is_proto3 && oneof.is_none());
    let invalid = || format!("the default of {} is no string of bytes", short(&name));
    let default = parts.text(numbers::FIELD_DEFAULT)?;
    let default = default.map(|text| constant(declared, text).ok_or_else(invalid)).transpose()?;
    Ok(DeclaredField {
        name,
        number: parts.integer(numbers::FIELD_NUMBER),
        label: has_label.then_some(label),
        kind,
        extendee: None,
        oneof: oneof.map(|position| position.try_into().unwrap_or(usize::MAX)),
        default,
        json_name: parts.text(numbers::FIELD_JSON_NAME)?,
        options: parts.options(numbers::FIELD_OPTIONS)?,
        offset: None,
    })
}

fn constant(declared: Type, text: String) -> Option<Constant> {
    let is_literal =
        declared != Type::String && !text.is_empty() && text.chars().all(is_in_literal);
    Some(match declared {
        Type::Bytes => Constant::Bytes(unescape(&text)?),
        _ if is_literal => Constant::Literal(text),
        _ => Constant::Bytes(text.into_bytes()),
    })
}

fn enumeration(parts: &Parts<'_>) -> Result<Enum, String> {
    let symbol = |parts: &Parts<'_>| {
        Ok(Symbol {
            name: parts.name()?,
            number: parts.integer(numbers::SYMBOL_NUMBER),
            options: parts.options(numbers::SYMBOL_OPTIONS)?,
        })
    };
    Ok(Enum {
        name: parts.name()?,
        options: parts.options(numbers::ENUM_OPTIONS)?,
        symbols: parts.each(numbers::ENUM_SYMBOLS, symbol)?,
        reserved: Reserved {
            ranges: parts.ranges(numbers::ENUM_RESERVED_RANGES, 0)?,
            names: parts.texts(numbers::ENUM_RESERVED_NAMES)?,
        },
    })
}

fn service(parts: &Parts<'_>) -> Result<Service, String> {
    Ok(Service {
        name: parts.name()?,
        options: parts.options(numbers::SERVICE_OPTIONS)?,
        methods: parts.each(numbers::SERVICE_METHODS, method)?,
    })
}

fn method(parts: &Parts<'_>) -> Result<Method, String> {
    let argument = |type_number, stream_number| -> Result<_, String> {
        let type_name = parts.text(type_number)?.unwrap_or_default();
        Ok(Argument { type_name, is_stream: parts.integer(stream_number) != 0 })
    };
    Ok(Method {
        name: parts.name()?,
        input: argument(numbers::METHOD_INPUT, numbers::METHOD_STREAMS_INPUT)?,
        output: argument(numbers::METHOD_OUTPUT, numbers::METHOD_STREAMS_OUTPUT)?,
        options: parts.options(numbers::METHOD_OPTIONS)?,
    })
}

/// An option that a parser has left to a linker.
fn uninterpreted(bytes: &[u8]) -> Result<Assignment, String> {
    let option = UninterpretedOption::decode(bytes).map_err(cause)?;
    let steps = option.name.into_iter().map(|step| {
        if step.is_extension { format!("({})", step.name_part) } else { step.name_part }
    });
    let values = [
        option.identifier_value,
        option.positive_int_value.map(|number| number.to_string()),
        option.negative_int_value.map(|number| number.to_string()),
        option.double_value.map(|number| format!("{number:?}")),
        option.string_value.as_deref().map(quote),
        option.aggregate_value.map(|members| format!("{{{members}}}")),
    ];
    let value = values.into_iter().flatten().next().unwrap_or_default();
    let text = format!("{} = {value}", steps.collect::<Vec<_>>().join("."));
    let parsed = Assignment::parse(&mut Scanner::new(&text));
    parsed.map_err(|mistake| format!("an option is invalid: {}", mistake.reason))
}

/// The fields of one message of a descriptor.
struct Parts<'a>(FieldValues<'a>);

impl<'a> Parts<'a> {
    fn of(bytes: &'a [u8]) -> Result<Self, String> {
        wire::read_all(bytes).map(Self).map_err(cause)
    }

    fn values(&self, number: u32) -> impl Iterator<Item = WireValue<'a>> {
        self.0.get(number).into_iter().flatten().copied()
    }

    fn slices(&self, number: u32) -> Result<Vec<&'a [u8]>, String> {
        let slice = |value| match value {
            WireValue::Bytes(bytes) => Ok(bytes),
            _ => Err(format!("the field {number} is a number instead of a string or message")),
        };
        self.values(number).map(slice).collect()
    }

    fn each<T>(
        &self,
        number: u32,
        read: impl Fn(&Parts<'_>) -> Result<T, String>,
    ) -> Result<Vec<T>, String> {
        self.slices(number)?.into_iter().map(|bytes| read(&Self::of(bytes)?)).collect()
    }

    fn texts(&self, number: u32) -> Result<Vec<String>, String> {
        let text = |bytes| str::from_utf8(bytes).map(str::to_owned).map_err(cause);
        self.slices(number)?.into_iter().map(text).collect()
    }

    fn text(&self, number: u32) -> Result<Option<String>, String> {
        Ok(self.texts(number)?.pop())
    }

    fn name(&self) -> Result<String, String> {
        Ok(self.text(numbers::NAME)?.unwrap_or_default())
    }

    fn integers(&self, number: u32) -> impl Iterator<Item = i32> {
        let unpacked =
            |value: WireValue<'a>| value.unpack(Type::Int32).unwrap_or_else(|| vec![value]);
        let values = self.values(number).flat_map(unpacked);
        values.filter_map(|value| value.integer(Type::Int32)?.try_into().ok())
    }

    fn integer(&self, number: u32) -> i32 {
        self.integers(number).last().unwrap_or(0)
    }

    /// The encoded end of each range exceeds its last number by `excess`.
    fn ranges(&self, number: u32, excess: i32) -> Result<Vec<RangeInclusive<i32>>, String> {
        self.each(number, |range| {
            let last = range.integer(numbers::RANGE_END).saturating_sub(excess);
            Ok(range.integer(numbers::RANGE_START)..=last)
        })
    }

    fn options(&self, number: u32) -> Result<Options, String> {
        let mut options = Options::default();
        for mut rest in self.slices(number)? {
            while !rest.is_empty() {
                let start = rest;
                match wire::read(&mut rest).map_err(cause)? {
                    (numbers::OPTION_UNINTERPRETED, WireValue::Bytes(bytes)) => {
                        options.written.push(uninterpreted(bytes)?);
                    }
                    _ => options.encoded.extend(&start[..start.len() - rest.len()]),
                }
            }
        }
        Ok(options)
    }
}
