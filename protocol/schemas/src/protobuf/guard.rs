//! Refuses the files that the library behind the `linker` cannot be trusted with.
//!
//! That library is made for the output of compilers. With other descriptors it can panic, recurse
//! without an end, or take quadratic time. It also takes any text for a name, which the printer
//! would then write into a file.

use std::collections::HashSet;

use prost_reflect::DescriptorPool;
use prost_types::field_descriptor_proto::Type;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};

use super::catalog::{has_map_flag, has_map_option, qualify};
use crate::error::short;

/// Counts the names and options of a file and all its imports.
const DECLARATIONS_MAX: usize = 30_000;

/// The limit of `protoc` for nested messages. It also applies to the parts of an option's name.
const DEPTH_MAX: usize = 32;

/// Each field is compared with each range of its message.
const RANGES_MAX: usize = 1000;

/// The value of an option cannot nest more deeply than it has brackets.
const OPTION_BRACKETS_MAX: usize = 500;

/// The options of any declaration that the linker has yet to interpret.
macro_rules! uninterpreted {
    ($declaration:expr) => {
        $declaration.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option)
    };
}

#[derive(Clone, Default)]
pub(super) struct Guard {
    declarations: usize,
    /// The full names of the types that a text declares with `option map_entry`.
    pub(super) declared_entries: HashSet<String>,
}

impl Guard {
    pub(super) fn file(&mut self, file: &FileDescriptorProto) -> Result<(), String> {
        if !matches!(file.syntax.as_deref(), None | Some("proto2" | "proto3")) {
            let syntax = short(file.syntax());
            return Err(format!("the syntax {syntax:?} is not supported; use proto2 or proto3"));
        }
        let package = file.package();
        if !package.is_empty() && !package.split('.').all(is_identifier) {
            return Err(format!("{:?} is no name for a package", short(package)));
        }
        self.options(&qualify("", package)?, uninterpreted!(file))?;
        for service in &file.service {
            let name = self.declare(package, service.name(), uninterpreted!(service))?;
            for method in &service.method {
                self.declare(&name, method.name(), uninterpreted!(method))?;
            }
        }
        self.fields(package, &file.extension)?;
        self.enums(package, &file.enum_type)?;
        file.message_type.iter().try_for_each(|message| self.message(package, message, 1))
    }

    fn message(
        &mut self,
        scope: &str,
        message: &DescriptorProto,
        depth: usize,
    ) -> Result<(), String> {
        let name = self.declare(scope, message.name(), uninterpreted!(message))?;
        if depth > DEPTH_MAX {
            return Err(format!("{}: more than {DEPTH_MAX} messages are nested", short(&name)));
        }
        if is_part_of_descriptors(&name) {
            return Err(format!("{name} is built in; import google/protobuf/descriptor.proto"));
        }
        if has_map_flag(message) || has_map_option(message) {
            if !message.field.iter().map(FieldDescriptorProto::number).eq([1, 2]) {
                return Err(format!(
                    "{}: the entry of a map needs the fields 1 and 2",
                    short(&name)
                ));
            }
            self.declared_entries.extend(has_map_option(message).then(|| name.clone()));
        }
        let reserved = message.reserved_range.iter().map(|it| (it.start(), it.end()));
        let extensions = message.extension_range.iter().map(|it| (it.start(), it.end()));
        let ranges = reserved.chain(extensions).map(|(start, end)| (start, end.saturating_sub(1)));
        check_ranges(&name, ranges.collect(), 1)?;
        for range in &message.extension_range {
            self.options(&name, uninterpreted!(range))?;
        }
        for oneof in &message.oneof_decl {
            self.declare(&name, oneof.name(), uninterpreted!(oneof))?;
        }
        self.fields(&name, &message.field)?;
        self.fields(&name, &message.extension)?;
        self.enums(&name, &message.enum_type)?;
        message.nested_type.iter().try_for_each(|nested| self.message(&name, nested, depth + 1))
    }

    fn fields(&mut self, scope: &str, fields: &[FieldDescriptorProto]) -> Result<(), String> {
        for field in fields {
            let name = self.declare(scope, field.name(), uninterpreted!(field))?;
            qualify(field.extendee(), field.type_name())?;
            if field.r#type() == Type::Bytes && !is_escaped(field.default_value()) {
                return Err(format!("the default of {} is no string of bytes", short(&name)));
            }
        }
        Ok(())
    }

    fn enums(&mut self, scope: &str, enums: &[EnumDescriptorProto]) -> Result<(), String> {
        for declared in enums {
            let name = self.declare(scope, declared.name(), uninterpreted!(declared))?;
            let ranges = declared.reserved_range.iter().map(|it| (it.start(), it.end()));
            check_ranges(&name, ranges.collect(), i32::MIN)?;
            for value in &declared.value {
                self.declare(&name, value.name(), uninterpreted!(value))?;
            }
        }
        Ok(())
    }

    /// Returns the full name.
    fn declare(
        &mut self,
        scope: &str,
        name: &str,
        options: &[UninterpretedOption],
    ) -> Result<String, String> {
        if !is_identifier(name) {
            return Err(format!("{:?} in {:?} is no valid name", short(name), short(scope)));
        }
        let name = qualify(scope, name)?;
        self.declarations += 1;
        self.options(&name, options)?;
        Ok(name)
    }

    fn options(&mut self, owner: &str, options: &[UninterpretedOption]) -> Result<(), String> {
        self.declarations += options.len();
        if self.declarations > DECLARATIONS_MAX {
            return Err(format!("the files have more than {DECLARATIONS_MAX} names and options"));
        }
        for option in options {
            let brackets = option.aggregate_value().matches(['{', '<']).count();
            if !(1..=DEPTH_MAX).contains(&option.name.len()) || brackets > OPTION_BRACKETS_MAX {
                return Err(format!("an option of {:?} is nested too deeply", short(owner)));
            }
        }
        Ok(())
    }
}

/// The ranges include their ends.
fn check_ranges(owner: &str, mut ranges: Vec<(i32, i32)>, lowest: i32) -> Result<(), String> {
    let owner = short(owner);
    if ranges.len() > RANGES_MAX {
        return Err(format!("{owner} has more than {RANGES_MAX} ranges of numbers"));
    }
    ranges.sort_unstable();
    let mut free = i64::from(lowest);
    for (start, end) in ranges {
        if i64::from(start) < free || end < start {
            return Err(format!("{owner}: the range {start} to {end} is invalid or overlaps"));
        }
        free = i64::from(end) + 1;
    }
    Ok(())
}

/// Whether the text is ASCII, and none of its octal escapes exceeds a byte.
fn is_escaped(text: &str) -> bool {
    let is_too_large = |it: &[u8]| matches!(it, [b'\\', b'4'..=b'7', b'0'..=b'7', b'0'..=b'7']);
    text.is_ascii() && !text.replace(r"\\", "_").as_bytes().windows(4).any(is_too_large)
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|char: char| !char.is_ascii_digit())
        && name.chars().all(|char| char.is_ascii_alphanumeric() || char == '_')
}

/// The library relies on the exact fields of these messages when it interprets options.
fn is_part_of_descriptors(full_name: &str) -> bool {
    full_name.starts_with("google.protobuf.")
        && DescriptorPool::global()
            .get_message_by_name(full_name)
            .is_some_and(|it| it.parent_file().name() == "google/protobuf/descriptor.proto")
}
