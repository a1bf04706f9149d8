//! The definitions of the versions that the latest checks of compatibility have parsed.
//!
//! An entry is found by all texts of its source, so no change of the registry can outdate it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use thalweg_safeguards::MutexExt;
use thalweg_schema_formats::{Definition, SchemaWithReferences};

const DEFINITIONS_MAX: usize = 64;

/// Counts the upper estimates of their memory.
const BYTES_MAX: usize = 32 * 1024 * 1024;

#[derive(Debug)]
struct CachedDefinition {
    source: SchemaWithReferences,
    definition: Arc<Definition>,
    bytes: usize,
}

/// Clones share the cache, which begins with the entry that was used last. Its lock is never held
/// during parsing.
#[derive(Clone, Debug, Default)]
pub(crate) struct DefinitionCache(Arc<Mutex<VecDeque<CachedDefinition>>>);

impl DefinitionCache {
    pub(crate) fn get_or_parse<E>(
        &self,
        source: SchemaWithReferences,
        parse: impl FnOnce(&SchemaWithReferences) -> Result<Definition, E>,
    ) -> Result<Arc<Definition>, E> {
        let entry = if let Some(known) = self.remove(&source) {
            known
        } else {
            let definition = Arc::new(parse(&source)?);
            CachedDefinition { bytes: definition.memory_bytes(), source, definition }
        };
        let definition = Arc::clone(&entry.definition);
        if entry.bytes <= BYTES_MAX {
            self.insert(entry);
        }
        Ok(definition)
    }

    fn remove(&self, source: &SchemaWithReferences) -> Option<CachedDefinition> {
        let mut entries = self.0.locked();
        let position = entries.iter().position(|entry| entry.source == *source)?;
        entries.remove(position)
    }

    fn insert(&self, entry: CachedDefinition) {
        let mut entries = self.0.locked();
        entries.push_front(entry);
        entries.truncate(DEFINITIONS_MAX);
        while entries.iter().map(|entry| entry.bytes).sum::<usize>() > BYTES_MAX {
            entries.pop_back();
        }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_schema_formats::{Import, SchemaFormat};

    use super::*;

    fn source(text: String) -> SchemaWithReferences {
        SchemaWithReferences { format: SchemaFormat::Json, text, imports: Vec::new() }
    }

    fn titled(title: &str) -> SchemaWithReferences {
        source(format!(r#"{{"title":"{title}"}}"#))
    }

    fn is_parsed(cache: &DefinitionCache, source: SchemaWithReferences) -> bool {
        let mut is_parsed = false;
        let parse = |source: &SchemaWithReferences| {
            is_parsed = true;
            Definition::parse(source)
        };
        cache.get_or_parse(source, parse).unwrap();
        is_parsed
    }

    #[test]
    fn source_is_parsed_again_only_if_a_text_differs() {
        let cache = DefinitionCache::default();
        let referring = |target: &str| SchemaWithReferences {
            imports: vec![Import { name: "a".to_owned(), text: target.to_owned() }],
            ..source(r#"{"$ref":"a"}"#.to_owned())
        };
        let parsed = ["true", "true", "false", "true"].map(|it| is_parsed(&cache, referring(it)));
        assert_eq!(parsed, [true, false, true, false]);
    }

    #[test]
    fn least_recently_used_definition_is_evicted() {
        let cache = DefinitionCache::default();
        for number in 0..DEFINITIONS_MAX {
            assert!(is_parsed(&cache, titled(&number.to_string())));
        }
        let parsed = ["0", "new", "0", "1"].map(|title| is_parsed(&cache, titled(title)));
        assert_eq!(parsed, [false, true, false, true]);
    }

    #[test]
    fn memory_of_the_definitions_is_bounded() {
        let cache = DefinitionCache::default();
        let large = |letter: &str| titled(&letter.repeat(300_000));
        let parsed = ["a", "a", "b", "a"].map(|letter| is_parsed(&cache, large(letter)));
        assert_eq!(parsed, [true, false, true, true]);
        // A definition that cannot be kept evicts no other.
        let parsed = ["cc", "cc", "a"].map(|letters| is_parsed(&cache, large(letters)));
        assert_eq!(parsed, [true, true, false]);
    }
}
