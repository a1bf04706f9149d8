//! Compares the JSON that was encoded with the JSON that readers get from the result.
//!
//! This finds each conversion of a writer, whatever its cause: a rounded number, a null that has
//! become a zero, a string that has become a number, a member that the schema has added.

use crate::error::{DocumentError, short};
use crate::output::Annotations;
use crate::path::Path;
use crate::times::{Types, UNLISTED, type_at};
use crate::value::Json;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    Lost,
    Added,
}

/// The first difference in each direction, so that a default in every record does not hide a loss.
/// With `allows_wrappers`, an object such as `{"int":1}` may stand for its only member.
pub(crate) fn differences(written: &Json, read: &Json, allows_wrappers: bool) -> Vec<String> {
    let find = |change| find_change(written, read, change, allows_wrappers);
    [Change::Lost, Change::Added].into_iter().filter_map(find).map(String::from).collect()
}

/// The first part of `written` that `read` has lost, or the first member that `read` has added.
fn find_change(
    written: &Json,
    read: &Json,
    change: Change,
    allows_wrappers: bool,
) -> Option<DocumentError> {
    let find = |old: &Json, new: &Json| find_change(old, new, change, allows_wrappers);
    if allows_wrappers && let Some(inner) = unwrapped(written, read) {
        return find(inner, read);
    }
    let seeks_added = change == Change::Added;
    match (written, read) {
        (Json::Array(old), Json::Array(new)) if seeks_added || old.len() == new.len() => {
            let mut items = old.iter().zip(new).enumerate();
            items.find_map(|(index, (old, new))| Some(find(old, new)?.in_item(index)))
        }
        (Json::Object(old), Json::Object(new)) => {
            let members = if seeks_added { new } else { old };
            members.keys().find_map(|name| {
                let error = match (old.get(&**name), new.get(&**name)) {
                    (Some(old), Some(new)) => find(old, new)?,
                    (None, Some(new)) => {
                        DocumentError::new(format!("the schema adds {}", new.describe()))
                    }
                    (None | Some(Json::Null), None) => return None,
                    (Some(_), None) => DocumentError::new("readers find no member with this name"),
                };
                Some(error.in_member(name))
            })
        }
        _ if seeks_added || written.canonical() == read.canonical() => None,
        _ => {
            Some(DocumentError::new(format!("{} becomes {}", written.describe(), read.describe())))
        }
    }
}

/// Names a printed time that is a number in `text`, the JSON of the new encoding with its times
/// hidden. A time that an edit has removed does not count.
pub(crate) fn lost_time(printed: &Types, encoded: &Annotations, text: &str) -> Option<String> {
    let is_listed = |path: &str| type_at(&encoded.times, path).is_some();
    if encoded.branches.is_empty() && printed.keys().all(|path| is_listed(path)) {
        return None;
    }
    find_number(&Json::parse_value(text).ok()?, &mut Path::default(), &|path: &str| {
        let old = type_at(printed, path)?;
        // The entry that an array's items share may have been meant only for another branch.
        let verb = if is_listed(path) { "may have become" } else { "becomes" };
        Some(format!("at {}: a {} {verb} a plain number", short(path), short(old)))
    })
}

/// Fails if a number would stand for another time. A plain number may become a time, and back.
///
/// `readable` is the JSON if it is in that form. A time in a string fits any unit that can hold it.
pub(crate) fn check_times(
    printed: &Types,
    encoded: &Types,
    readable: Option<&Json>,
) -> Result<(), String> {
    if printed.is_empty() || encoded.is_empty() {
        return Ok(());
    }
    if printed.contains_key(UNLISTED) || encoded.contains_key(UNLISTED) {
        return Err("the copy has too many times; compare their units, and remove \"times\"".into());
    }
    let change = |path: &str| {
        let old = type_at(printed, path)?;
        let new = type_at(encoded, path).filter(|new| *new != old)?;
        Some(format!(
            "at {}: a {} would be read as a {new}; convert the number, and in a JSON line \
             also its type in \"times\"",
            short(path),
            short(old)
        ))
    };
    let first_change = match readable {
        Some(value) => find_number(value, &mut Path::default(), &change),
        None => printed.keys().chain(encoded.keys()).find_map(|path| change(path)),
    };
    first_change.map_or(Ok(()), Err)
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
fn unwrapped<'a>(written: &'a Json<'a>, read: &Json) -> Option<&'a Json<'a>> {
    let Json::Object(members) = written else { return None };
    let (name, inner) = members.first_key_value().filter(|_| members.len() == 1)?;
    let is_member = matches!(read, Json::Object(found) if found.contains_key(&**name));
    (!is_member).then_some(inner)
}
