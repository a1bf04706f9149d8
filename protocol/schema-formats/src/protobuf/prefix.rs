//! The bytes before a message that name its type, because a schema is a file with many types.
//!
//! ```text
//! 04 | 02 00               Confluent: a count, and the indexes of nested types, as zigzag varints
//! 00                       the same for the first type
//! 07 | 0a 05 "Order"       Apicurio: a length, and a message with the name of the type
//! ```
//!
//! Apicurio's serializer can also write both forms, or neither.

use prost::encoding::{decode_varint, encode_varint};

use super::catalog::{Catalog, CatalogMessage, MessageId};
use super::wire::{self, WireValue};
use crate::error::{cause, list, short};

/// The first byte of a message is at least this key, because fields are numbered from 1.
const KEY_MIN: u8 = 1 << 3;

/// The type of a payload, and the bytes of its message.
pub(super) fn split<'c, 'p>(
    catalog: &'c Catalog,
    payload: &'p [u8],
) -> Result<(&'c CatalogMessage, &'p [u8]), String> {
    let has_no_prefix = |bytes: &[u8]| bytes.first().is_none_or(|byte| *byte >= KEY_MIN);
    let named = read_name(payload);
    if let Some((name, rest)) = named
        && let Some(message) = find(catalog, name)
    {
        // Indexes may follow the name, and then take precedence.
        let indexed = read_indexes(catalog, rest).filter(|_| !has_no_prefix(rest));
        return Ok(indexed.unwrap_or((message, rest)));
    }
    match (read_indexes(catalog, payload), named, &catalog.roots[..]) {
        (Some((message, rest)), ..) => {
            // Skip a name that follows the indexes.
            let repeated = read_name(rest).filter(|(name, _)| has_name(message, name));
            Ok((message, repeated.map_or(rest, |(_, rest)| rest)))
        }
        (None, Some((name, _)), _) => Err(cause(format!("the schema has no message {name:?}"))),
        (None, None, [only]) if has_no_prefix(payload) => Ok((&catalog[*only], payload)),
        _ => Err("the message indexes name no type of the schema".to_owned()),
    }
}

/// The type in which values are encoded.
#[derive(Clone)]
pub(super) struct ChosenType {
    pub(super) message: MessageId,
    /// The encoded indexes of the message.
    pub(super) prefix: Vec<u8>,
}

/// The message with this full or short name, or else the first message.
pub(super) fn choose(catalog: &Catalog, name: Option<&str>) -> Result<ChosenType, String> {
    let first = *catalog.roots.first().ok_or("the schema has no message")?;
    let Some(name) = name else { return Ok(ChosenType { message: first, prefix: vec![0] }) };
    let mut level = indexed(&[], &catalog.roots);
    let mut names = Vec::new();
    while !level.is_empty() {
        level.retain(|(id, _)| !catalog[*id].is_map_entry);
        names.extend(level.iter().map(|(id, _)| &catalog[*id].name));
        let matches: Vec<_> =
            level.iter().filter(|(id, _)| has_name(&catalog[*id], name)).collect();
        match matches[..] {
            [] => {}
            [(id, indexes)] => {
                return Ok(ChosenType { message: *id, prefix: write_indexes(indexes) });
            }
            _ => {
                let names = list(matches.iter().map(|(id, _)| &catalog[*id].name));
                return Err(format!("the name {} is ambiguous; choose from {names}", short(name)));
            }
        }
        level = level.iter().flat_map(|(id, path)| indexed(path, &catalog[*id].children)).collect();
    }
    Err(format!("the schema has no message {}; choose from {}", short(name), list(names)))
}

fn indexed(outer: &[u64], messages: &[MessageId]) -> Vec<(MessageId, Vec<u64>)> {
    messages.iter().zip(0..).map(|(id, index)| (*id, [outer, &[index]].concat())).collect()
}

fn write_indexes(indexes: &[u64]) -> Vec<u8> {
    let indexes = if indexes == [0] { &[] } else { indexes };
    let mut bytes = Vec::new();
    for number in std::iter::once(&(indexes.len() as u64)).chain(indexes) {
        encode_varint(number << 1, &mut bytes);
    }
    bytes
}

fn read_indexes<'c, 'p>(
    catalog: &'c Catalog,
    mut bytes: &'p [u8],
) -> Option<(&'c CatalogMessage, &'p [u8])> {
    let count = read_index(&mut bytes)?;
    let first = if count == 0 { 0 } else { read_index(&mut bytes)? };
    let mut message = &catalog[*catalog.roots.get(first)?];
    for _ in 1..count {
        message = &catalog[child(message, read_index(&mut bytes)?)?];
    }
    Some((message, bytes))
}

/// Some clients count the entries of maps although the text does not declare them. Their index is
/// still clear if only one type is nested.
fn child(message: &CatalogMessage, index: usize) -> Option<MessageId> {
    match message.children[..] {
        [only] if index <= message.implied_count => Some(only),
        _ => message.children.get(index).copied(),
    }
}

/// Reads a zigzag varint, in which odd numbers are negative.
fn read_index(bytes: &mut &[u8]) -> Option<usize> {
    let zigzag = decode_varint(bytes).ok().filter(|zigzag| zigzag.is_multiple_of(2))?;
    usize::try_from(zigzag / 2).ok()
}

fn read_name(mut bytes: &[u8]) -> Option<(&str, &[u8])> {
    let length = usize::try_from(decode_varint(&mut bytes).ok()?).ok()?;
    let (mut reference, rest) = bytes.split_at_checked(length)?;
    // Most payloads have no name. A look at the field's number spares them the library's error,
    // which allocates.
    if (reference.first()? & 0x7f) / KEY_MIN != 1 {
        return None;
    }
    let (1, WireValue::Bytes(name)) = wire::read(&mut reference).ok()? else { return None };
    Some((str::from_utf8(name).ok().filter(|_| reference.is_empty())?, rest))
}

/// Apicurio writes the name without its package. Outer types are preferred to nested types.
fn find<'c>(catalog: &'c Catalog, name: &str) -> Option<&'c CatalogMessage> {
    let mut level: Vec<_> = catalog.roots.iter().map(|id| &catalog[*id]).collect();
    while !level.is_empty() {
        if let Some(message) = level.iter().find(|message| has_name(message, name)) {
            return Some(message);
        }
        level = level.iter().flat_map(|it| &it.children).map(|id| &catalog[*id]).collect();
    }
    None
}

fn has_name(message: &CatalogMessage, name: &str) -> bool {
    message.name.strip_suffix(name).is_some_and(|scope| scope.is_empty() || scope.ends_with('.'))
}
