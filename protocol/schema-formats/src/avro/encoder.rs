//! Encodes whole keys and values.

use super::edit::Unmoved;
use super::layout::Type;
use super::writer::{AvroWriter, find_type};
use super::{AvroSchema, columns, example};
use crate::budget::StepBudget;
use crate::cells::{CellTypes, TimeReader};
use crate::framing::payload_of;
use crate::origin::KeptAnnotations;
use crate::output::JsonWriter;
use crate::value::Json;

pub(crate) struct AvroEncoder(pub(crate) AvroSchema);

impl AvroEncoder {
    /// The full name of the schema's type, or of its branch, that this name means.
    pub(crate) fn full_name(&self, name: &str) -> Result<&str, String> {
        let Self(AvroSchema(layout)) = self;
        let choices = layout.choices(&layout.root);
        Ok(layout[choices[find_type(layout, choices, name)?]].name())
    }

    pub(crate) fn encode(
        &self,
        value: &Json,
        type_name: Option<&str>,
        origin: Option<&KeptAnnotations>,
        time_reader: TimeReader,
        budget: &mut StepBudget,
    ) -> Result<Vec<u8>, String> {
        let Self(AvroSchema(layout)) = self;
        let mut writer = AvroWriter::new(layout, budget)
            .converting(time_reader)
            .keeping(origin.map(|it| &it.branches));
        let written = match (&layout[layout.root], type_name) {
            (Type::Bytes(logical), _) => return Ok(logical.bytes(value, None)?),
            (_, Some(name)) => writer.value_as(layout.root, name, value),
            (_, None) => writer.value(layout.root, value),
        };
        let bytes = writer.finish();
        if budget.is_exhausted() {
            return Err(
                "the value takes too many steps; name the branches of its unions".to_owned()
            );
        }
        written?;
        Ok(bytes)
    }

    /// Encodes without the printed names that an edit may have outdated. If this schema cannot
    /// decode the original, any item may have moved.
    pub(crate) fn encode_without_outdated_names(
        &self,
        value: &Json,
        type_name: Option<&str>,
        origin: &KeptAnnotations,
        time_reader: TimeReader,
        budget: &mut StepBudget,
    ) -> Result<Vec<u8>, String> {
        let Self(AvroSchema(layout)) = self;
        if let Type::Bytes(logical) = &layout[layout.root] {
            return Ok(logical.bytes(value, None)?);
        }
        let mut unmoved = Unmoved::default();
        if let Some(original) = self.original(origin) {
            unmoved.compare(&original, value);
        }
        let mut writer = AvroWriter::new(layout, budget)
            .converting(time_reader)
            .keeping(Some(&origin.branches))
            .with_unmoved(&unmoved);
        match type_name {
            Some(name) => writer.value_as(layout.root, name, value)?,
            None => writer.value(layout.root, value)?,
        }
        Ok(writer.finish())
    }

    fn original(&self, origin: &KeptAnnotations) -> Option<Json<'static>> {
        let payload = payload_of(&origin.stored);
        let mut output = JsonWriter::for_payload(payload, origin.form());
        self.0.decode(payload, &mut output).ok()?;
        Json::parse_value(&output.finish().0).ok().map(Json::into_owned)
    }

    pub(crate) fn example(&self, type_name: Option<&str>) -> Option<String> {
        let Self(AvroSchema(layout)) = self;
        example::of_schema(layout, type_name)
    }

    pub(crate) fn cell_types(&self, type_name: Option<&str>) -> CellTypes {
        let Self(AvroSchema(layout)) = self;
        columns::cell_types(layout, type_name)
    }
}
