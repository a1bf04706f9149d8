//! Protobuf payloads as JSON.
//!
//! A library parses the schema's `files`. Their types are linked in a `catalog`, without the checks
//! of `protoc`, which registries do not make. The `prefix` of a payload names its type, and the
//! `reader` turns the fields on the `wire` into JSON. The tests compare that JSON with a library's.

mod builtin;
mod catalog;
mod files;
mod prefix;
mod reader;
mod well_known;
mod wire;

use self::catalog::Catalog;
use self::reader::Reader;
use crate::output::Output;
use crate::source::Source;

pub struct ProtobufSchema(Catalog);

impl ProtobufSchema {
    pub(crate) fn compile(source: &Source) -> Result<Self, String> {
        Catalog::link(&files::parse(source)?).map(Self)
    }

    pub(crate) fn decode(&self, payload: &[u8], output: &mut Output) -> Result<(), String> {
        let Self(catalog) = self;
        let (message, bytes) = prefix::split(catalog, payload)?;
        output.name_type(&message.name, false);
        Reader { catalog, output }.whole(message, bytes)
    }
}
