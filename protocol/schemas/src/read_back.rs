//! Compares the JSON that was encoded with the JSON that readers get from the result.
//!
//! This finds each conversion of a writer, whatever its cause: a rounded number, a null that has
//! become a zero, a string that has become a number, a member that the schema has added.

use crate::error::{Misfit, short};
use crate::path::Path;
use crate::times::{Types, type_at};
use crate::value::Json;

/// The first difference in each direction, so that a default in every record does not hide a loss.
/// With `allows_wrappers`, an object such as `{"int":1}` may stand for its only member.
pub(crate) fn differences(written: &Json, read: &Json, allows_wrappers: bool) -> Vec<String> {
    let lost = compare(written, read, allows_wrappers).err();
    let added = added_member(written, read, allows_wrappers);
    lost.into_iter().chain(added).map(String::from).collect()
}

/// Fails at the first part of `written` that `read` does not have.
fn compare(written: &Json, read: &Json, allows_wrappers: bool) -> Result<(), Misfit> {
    if allows_wrappers && let Some(inner) = unwrapped(written, read) {
        return compare(inner, read, allows_wrappers);
    }
    match (written, read) {
        (Json::Array(old), Json::Array(new)) if old.len() == new.len() => {
            old.iter().zip(new).enumerate().try_for_each(|(index, (old, new))| {
                compare(old, new, allows_wrappers).map_err(|misfit| misfit.in_item(index))
            })
        }
        (Json::Object(old), Json::Object(new)) => old.iter().try_for_each(|(name, member)| {
            let compared = match (member, new.get(name)) {
                (_, Some(found)) => compare(member, found, allows_wrappers),
                (Json::Null, None) => Ok(()),
                (_, None) => Err(Misfit::new("readers find no member with this name")),
            };
            compared.map_err(|misfit| misfit.in_member(name))
        }),
        _ if written.canonical() == read.canonical() => Ok(()),
        _ => Err(Misfit::new(format!("{} becomes {}", written.describe(), read.describe()))),
    }
}

/// The first member of `read` that `written` does not have.
fn added_member(written: &Json, read: &Json, allows_wrappers: bool) -> Option<Misfit> {
    if allows_wrappers && let Some(inner) = unwrapped(written, read) {
        return added_member(inner, read, allows_wrappers);
    }
    match (written, read) {
        (Json::Array(old), Json::Array(new)) => {
            old.iter().zip(new).enumerate().find_map(|(index, (old, new))| {
                added_member(old, new, allows_wrappers).map(|misfit| misfit.in_item(index))
            })
        }
        (Json::Object(old), Json::Object(new)) => new.iter().find_map(|(name, member)| {
            let misfit = match old.get(name) {
                Some(found) => added_member(found, member, allows_wrappers)?,
                None => Misfit::new(format!("the schema adds {}", member.describe())),
            };
            Some(misfit.in_member(name))
        }),
        _ => None,
    }
}

/// Names a printed time that is a plain number in `text`, the JSON of the new encoding. A time that
/// an edit has removed does not count.
pub(crate) fn lost_time(printed: &Types, encoded: &Types, text: &str) -> Option<String> {
    if printed.keys().all(|path| type_at(encoded, path).is_some()) {
        return None;
    }
    find_number(&Json::parse_value(text).ok()?, &mut Path::default(), &|path: &str| {
        let old = type_at(printed, path).filter(|_| type_at(encoded, path).is_none())?;
        Some(format!("at {}: a {} becomes a plain number", short(path), short(old)))
    })
}

/// The first result of `describe`, which gets the path of each number in `value`.
fn find_number(
    value: &Json,
    path: &mut Path,
    describe: &impl Fn(&str) -> Option<String>,
) -> Option<String> {
    let length = path.as_str().len();
    match value {
        Json::Number(_) => describe(path.as_str()),
        Json::Array(items) => items.iter().enumerate().find_map(|(index, item)| {
            path.truncate(length);
            path.push_item(index);
            find_number(item, path, describe)
        }),
        Json::Object(members) => members.iter().find_map(|(name, member)| {
            path.truncate(length);
            path.push_member(name);
            find_number(member, path, describe)
        }),
        _ => None,
    }
}

/// The only member of `written`, unless `read` has that member too.
fn unwrapped<'a>(written: &'a Json, read: &Json) -> Option<&'a Json> {
    let Json::Object(members) = written else { return None };
    let (name, inner) = members.first_key_value().filter(|_| members.len() == 1)?;
    let is_member = matches!(read, Json::Object(found) if found.contains_key(name));
    (!is_member).then_some(inner)
}
