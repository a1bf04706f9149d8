//! Encodes whole keys and values, with the indexes of their messages.

use super::prefix::{self, ChosenType};
use super::writer::ProtobufWriter;
use super::{ProtobufSchema, columns, example};
use crate::cells::{CellTypes, TimeReader};
use crate::error::short;
use crate::example::Nesting;
use crate::framing::PAYLOAD_CAPACITY;
use crate::value::Json;

pub(crate) struct ProtobufEncoder {
    pub(crate) schema: ProtobufSchema,
    /// The type of the values that name no type.
    default_type: ChosenType,
}

impl ProtobufEncoder {
    pub(crate) fn new(schema: ProtobufSchema, message: Option<&str>) -> Result<Self, String> {
        let default_type = prefix::choose(&schema.0, message)?;
        Ok(Self { schema, default_type })
    }

    /// The full name of the message that this name means.
    pub(crate) fn full_name(&self, name: &str) -> Result<&str, String> {
        let message = self.choose(Some(name))?.message;
        Ok(&self.schema.0[message].name)
    }

    pub(crate) fn encode(
        &self,
        value: &Json,
        type_name: Option<&str>,
        time_reader: TimeReader,
    ) -> Result<Vec<u8>, String> {
        let catalog = &self.schema.0;
        let ChosenType { message, prefix: mut payload } = self.choose(type_name)?;
        payload.reserve(PAYLOAD_CAPACITY);
        ProtobufWriter { catalog, time_reader }.message(&catalog[message], value, &mut payload)?;
        Ok(payload)
    }

    /// Puts the indexes of the chosen type before the bytes of a message.
    pub(crate) fn payload_of(&self, message: &[u8]) -> Vec<u8> {
        [&self.default_type.prefix, message].concat()
    }

    /// The bytes of the message in a payload of `writer`, which must have the chosen type.
    pub(crate) fn message_in<'p>(
        &self,
        writer: &ProtobufSchema,
        payload: &'p [u8],
    ) -> Result<&'p [u8], String> {
        let wanted = &self.schema.0[self.default_type.message].name;
        let (written, message) = prefix::split(&writer.0, payload)?;
        if written.name != *wanted {
            return Err(format!("its type is {}, not {}", short(&written.name), short(wanted)));
        }
        Ok(message)
    }

    pub(crate) fn example(&self) -> Option<String> {
        example::of_message(&self.schema.0, self.default_type.message, &mut Nesting::new())
    }

    pub(crate) fn cell_types(&self) -> CellTypes {
        let catalog = &self.schema.0;
        CellTypes {
            rows: vec![columns::of_message(catalog, &catalog[self.default_type.message])],
            whole: None,
        }
    }

    fn choose(&self, name: Option<&str>) -> Result<ChosenType, String> {
        let catalog = &self.schema.0;
        if name.is_none_or(|name| name == catalog[self.default_type.message].name) {
            return Ok(self.default_type.clone());
        }
        prefix::choose(catalog, name)
    }
}
