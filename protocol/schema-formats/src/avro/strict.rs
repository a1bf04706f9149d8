//! The rules of Avro's Java parser that apply only to new schemas, since stored schemas break them.

use super::layout::{AvroLayout, Type, TypeId};
use crate::budget::StepBudget;
use crate::error::{DocumentError, list, short};
use crate::value::Json;

/// Refuses `{"type": {…}}` and `{"type": […]}` in the place of a type: no Java client parses those.
pub(super) fn check_shape(schema: &Json) -> Result<(), DocumentError> {
    let members = match schema {
        Json::Array(branches) => return check_each(branches, check_shape),
        Json::Object(members) => members,
        _ => return Ok(()),
    };
    match members.get("type").and_then(Json::as_str) {
        Some("array") => check_member(schema, "items", check_shape),
        Some("map") => check_member(schema, "values", check_shape),
        Some("record" | "error") => check_member(schema, "fields", |fields| {
            check_each(fields.array()?, |field| check_member(field, "type", check_shape))
        }),
        Some(_) => Ok(()),
        None => {
            let reason = "expected the name of a type; remove the {\"type\": …} around this type";
            Err(DocumentError::new(reason).in_member("type"))
        }
    }
}

type Check = fn(&Json) -> Result<(), DocumentError>;

fn check_member(object: &Json, key: &str, check: Check) -> Result<(), DocumentError> {
    object.object()?.get(key).map_or(Ok(()), check).map_err(|error| error.in_member(key))
}

fn check_each(items: &[Json], check: Check) -> Result<(), DocumentError> {
    let mut items = items.iter().enumerate();
    items.try_for_each(|(index, item)| check(item).map_err(|error| error.in_item(index)))
}

/// Checks the defaults, names and namespaces of the schema and its references.
pub(super) fn validate(layout: &AvroLayout) -> Result<(), String> {
    let mut budget = StepBudget::default();
    for definition in layout.definitions() {
        let owner = definition.name();
        owner.split('.').try_for_each(|part| check_name(owner, part))?;
        if let Type::Enum(declared) = definition {
            declared.symbols.iter().try_for_each(|symbol| check_name(owner, symbol))?;
        }
        let Type::Record(record) = definition else { continue };
        for field in &record.fields {
            check_name(owner, &field.name)?;
            let Some(default) = &field.default else { continue };
            check_default(layout, field.kind, default, &mut budget).map_err(|error| {
                let [owner, field] = [owner, &field.name].map(short);
                format!("the default of the field {owner}.{field} does not fit its type ({error})")
            })?;
        }
    }
    Ok(())
}

/// The writer is unfit for this check: it also takes `1.0` for an integer, and wrapped branches.
fn check_default(
    layout: &AvroLayout,
    id: TypeId,
    value: &Json,
    budget: &mut StepBudget,
) -> Result<(), DocumentError> {
    let parts = match &layout[id] {
        Type::Enum(declared) => declared.symbols.len(),
        Type::Record(record) => record.fields.len(),
        Type::Union(branches) => branches.len(),
        _ => 0,
    };
    if !budget.spend(value.own_steps() + parts) {
        return Err(DocumentError::new("the check takes too many steps"));
    }
    let mut check = |id: TypeId, part| check_default(layout, id, part, budget);
    let fits = match (&layout[id], value) {
        (Type::Null, Json::Null)
        | (Type::Boolean, Json::Bool(_))
        | (Type::Float | Type::Double, Json::Number(_))
        | (Type::String | Type::Bytes(_), Json::String(_)) => true,
        (Type::Int, Json::Number(text)) => text.parse::<i32>().is_ok(),
        (Type::Long, Json::Number(text)) => text.parse::<i64>().is_ok(),
        (Type::Float | Type::Double, _) => value.float::<f64>().is_some(),
        (Type::Fixed(fixed), Json::String(text)) => text.chars().count() == fixed.size,
        (Type::Enum(declared), Json::String(symbol)) => {
            declared.symbols.iter().any(|it| it == symbol)
        }
        (Type::Union(branches), _) => branches.iter().any(|branch| check(*branch, value).is_ok()),
        (Type::Array(kind), Json::Array(items)) => {
            let mut items = items.iter().enumerate();
            return items
                .try_for_each(|(index, item)| check(*kind, item).map_err(|it| it.in_item(index)));
        }
        (Type::Map(kind), Json::Object(members)) => {
            let mut members = members.iter();
            return members
                .try_for_each(|(key, part)| check(*kind, part).map_err(|it| it.in_member(key)));
        }
        (Type::Record(record), Json::Object(members)) => {
            return record.fields.iter().try_for_each(|field| {
                let checked = match (members.get(field.name.as_str()), &field.default) {
                    (Some(part), _) => check(field.kind, part),
                    (None, Some(_)) => Ok(()),
                    (None, None) => Err(DocumentError::new("the field is missing")),
                };
                checked.map_err(|error| error.in_member(&field.name))
            });
        }
        _ => false,
    };
    let names = layout.choices(&id).iter().map(|choice| layout[*choice].name());
    if fits { Ok(()) } else { Err(value.is_not(list(names))) }
}

fn check_name(owner: &str, name: &str) -> Result<(), String> {
    let is_valid = name.starts_with(|char: char| !char.is_ascii_digit())
        && name.chars().all(|char| char.is_ascii_alphanumeric() || char == '_');
    if is_valid {
        return Ok(());
    }
    let rule = "a name has ASCII letters, digits and _, and begins with no digit";
    Err(format!("{:?} in {} is invalid: {rule}", short(name), short(owner)))
}
