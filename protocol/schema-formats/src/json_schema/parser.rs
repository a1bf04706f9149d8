//! Turns a JSON Schema and its imports into a graph with a node for each subschema.
//!
//! The first pass builds the nodes, and collects ids, anchors and references. `link` then adds the
//! target of each reference to its node's `all_of`. A reference leads only into the given
//! documents.

use std::collections::{BTreeMap, HashMap};
use std::ptr;
use std::rc::Rc;

use percent_encoding::percent_decode_str;
use url::Url;

use super::draft::Draft;
use super::graph::{Choice, Graph, NodeId, SchemaNode, Types};
use super::keywords::Keywords;
use super::pattern::Patterns;
use crate::budget::{steps_for_bytes, steps_for_number};
use crate::cycle::find_cycle;
use crate::error::{DocumentError, cause, short};
use crate::value::Json;

const NODES_MAX: usize = 100_000;
const URL_BYTES_MAX: usize = 2048;

/// The address of a document without `$id`, against which the names of imports are resolved.
const DEFAULT_BASE: &str = "schema:///";

pub(super) struct Parsed {
    pub(super) graph: Graph,
    /// Whether a dynamic reference may have several targets.
    pub(super) is_dynamic: bool,
}

pub(super) fn parse(root: &Json, imports: &[(&str, Json)]) -> Result<Parsed, String> {
    let mut nothing = SchemaNode::default();
    nothing.limits.types = Types::NONE;
    let mut parser = Parser { nodes: vec![SchemaNode::default(), nothing], ..Parser::default() };
    let default_base = Rc::new(Url::parse(DEFAULT_BASE).map_err(cause)?);
    let (root_id, outer) = parser.document(root, Rc::clone(&default_base), Draft::DEFAULT)?;
    for (name, document) in imports {
        let base = join(&outer.base, name).or_else(|_| join(&default_base, name));
        let parsed = base.and_then(|base| parser.document(document, Rc::new(base), outer.draft));
        parser.imports.entry(name).or_insert(parsed.map_err(|it| in_import(name, it))?.1);
    }
    parser.link()?;
    let is_dynamic =
        parser.has_dynamic_reference && parser.dynamic_anchors.values().any(|it| *it > 1);
    let graph = Graph { root: root_id, nodes: parser.nodes, patterns: parser.patterns };
    Ok(Parsed { graph, is_dynamic })
}

pub(super) fn in_import(name: &str, error: impl Into<String>) -> String {
    format!("{}: {}", short(name), error.into())
}

/// A document, or a subschema with an `$id` of its own.
#[derive(Clone)]
struct Resource<'a> {
    root: &'a Json<'a>,
    base: Rc<Url>,
    draft: Draft,
}

struct Reference<'a> {
    from: NodeId,
    text: &'a str,
    resource: Resource<'a>,
}

#[derive(Default)]
struct Parser<'a> {
    nodes: Vec<SchemaNode>,
    patterns: Patterns,
    /// The node of each subschema, by the address of its JSON.
    parsed: HashMap<*const Json<'a>, NodeId>,
    resources: HashMap<Rc<Url>, Resource<'a>>,
    /// The imports by their names, which a reference may spell instead of a URL.
    imports: HashMap<&'a str, Resource<'a>>,
    /// The subschemas with a name, by the root of their resource.
    anchors: HashMap<(*const Json<'a>, String), &'a Json<'a>>,
    /// The number of the dynamic anchors with each name.
    dynamic_anchors: HashMap<&'a str, usize>,
    has_dynamic_reference: bool,
    unlinked: Vec<Reference<'a>>,
}

impl<'a> Parser<'a> {
    fn document(
        &mut self,
        root: &'a Json<'a>,
        base: Rc<Url>,
        outer: Draft,
    ) -> Result<(NodeId, Resource<'a>), DocumentError> {
        let named =
            root.object().ok().and_then(|members| Draft::named(members.get("$schema")?.as_str()?));
        let unnamed = Resource { root, base, draft: named.unwrap_or(outer) };
        let resource = self.identify(root, &unnamed)?;
        self.resources.entry(Rc::clone(&unnamed.base)).or_insert_with(|| resource.clone());
        Ok((self.schema(root, &unnamed)?, resource))
    }

    fn schema(
        &mut self,
        schema: &'a Json<'a>,
        outer: &Resource<'a>,
    ) -> Result<NodeId, DocumentError> {
        let members = match schema {
            Json::Bool(false) => return Ok(NodeId::NOTHING),
            Json::Bool(true) => return Ok(NodeId::ANYTHING),
            Json::Object(members) if members.is_empty() => return Ok(NodeId::ANYTHING),
            Json::Object(members) => members,
            _ => return Err(schema.is_not("a schema: an object, true or false")),
        };
        if let Some(id) = self.parsed.get(&ptr::from_ref(schema)) {
            return Ok(*id);
        }
        let id = self.add(SchemaNode::default())?;
        let resource = self.identify(schema, outer)?;
        self.parsed.insert(schema, id);
        let keywords = Keywords { members, draft: resource.draft };
        for keyword in ["definitions", "$defs"] {
            self.named(keywords, keyword, &resource)?;
        }
        let mut has_reference = false;
        for keyword in ["$ref", "$dynamicRef", "$recursiveRef"] {
            if let Some(text) = keywords.read(keyword, Json::string)? {
                has_reference = true;
                self.has_dynamic_reference |= keyword != "$ref";
                self.unlinked.push(Reference { from: id, text, resource: resource.clone() });
            }
        }
        let mut node = if is_only_reference(keywords) {
            SchemaNode::default()
        } else {
            self.node(keywords, &resource)?
        };
        if !has_reference {
            node.simplify_unevaluated();
        }
        node.has_default = members.contains_key("default");
        node.steps = steps(&node);
        self.nodes[id.0] = node;
        Ok(id)
    }

    /// Notes the names of a subschema, and returns its resource.
    fn identify(
        &mut self,
        schema: &'a Json<'a>,
        outer: &Resource<'a>,
    ) -> Result<Resource<'a>, DocumentError> {
        let mut resource = outer.clone();
        let Json::Object(members) = schema else { return Ok(resource) };
        let keywords = Keywords { members, draft: outer.draft };
        let id = keywords.read("$id", Json::string)?.or(keywords.read("id", Json::string)?);
        let id = id.filter(|_| !is_only_reference(keywords) || ptr::eq(schema, outer.root));
        let (address, fragment) = split_fragment(id.unwrap_or_default());
        if !address.is_empty() {
            let base = Rc::new(join(&outer.base, address).map_err(|it| it.in_member("$id"))?);
            resource = Resource { root: schema, base, draft: outer.draft };
            self.resources.entry(Rc::clone(&resource.base)).or_insert_with(|| resource.clone());
        }
        let dynamic = keywords.read("$dynamicAnchor", Json::string)?;
        let names = [Some(fragment), keywords.read("$anchor", Json::string)?, dynamic];
        for name in names.into_iter().flatten().filter(|name| !name.is_empty()) {
            self.anchors.entry((resource.root, name.to_owned())).or_insert(schema);
        }
        Ok(resource)
    }

    fn node(
        &mut self,
        keywords: Keywords<'a>,
        resource: &Resource<'a>,
    ) -> Result<SchemaNode, DocumentError> {
        let is_recursive = keywords.read("$recursiveAnchor", Json::boolean)? == Some(true);
        let dynamic = keywords.read("$dynamicAnchor", Json::string)?;
        if let Some(name) = dynamic.or(is_recursive.then_some("")) {
            *self.dynamic_anchors.entry(name).or_default() += 1;
        }
        // Before 2020-12, `items` could be a list.
        let has_list =
            keywords.draft < Draft::V2020 && matches!(keywords.get("items"), Some(Json::Array(_)));
        let [prefix, rest] =
            if has_list { ["items", "additionalItems"] } else { ["prefixItems", "items"] };
        let mut single = |keyword| keywords.read(keyword, |schema| self.schema(schema, resource));
        let condition = single("if")?;
        let then = single("then")?;
        let otherwise = single("else")?;
        let mut node = SchemaNode {
            limits: keywords.limits()?,
            not: single("not")?,
            condition: condition.map(|condition| {
                [condition, then.unwrap_or_default(), otherwise.unwrap_or_default()]
            }),
            items: single(rest)?,
            contains: single("contains")?,
            unevaluated_items: single("unevaluatedItems")?,
            additional_properties: single("additionalProperties")?,
            property_names: single("propertyNames")?,
            unevaluated_properties: single("unevaluatedProperties")?,
            ..SchemaNode::default()
        };
        node.prefix_items = self.list(keywords, prefix, resource)?.unwrap_or_default();
        node.properties = self.named(keywords, "properties", resource)?;
        node.pattern_properties = self.named(keywords, "patternProperties", resource)?;
        node.dependent_schemas = self.named(keywords, "dependentSchemas", resource)?;
        node.dependent_schemas.extend(self.named(keywords, "dependencies", resource)?);
        node.all_of = self.list(keywords, "allOf", resource)?.unwrap_or_default();
        for (keyword, is_exclusive) in [("anyOf", false), ("oneOf", true)] {
            if let Some(branches) = self.list(keywords, keyword, resource)? {
                let steps = branches.len();
                let choice = Some(Choice { branches, is_exclusive });
                node.all_of.push(self.add(SchemaNode {
                    choice,
                    steps,
                    ..SchemaNode::default()
                })?);
            }
        }
        for pattern in node.pattern_properties.keys().chain(&node.limits.pattern) {
            self.patterns.add(pattern);
        }
        Ok(node)
    }

    fn list(
        &mut self,
        keywords: Keywords<'a>,
        keyword: &str,
        resource: &Resource<'a>,
    ) -> Result<Option<Vec<NodeId>>, DocumentError> {
        keywords.read(keyword, |list| {
            let parse = |(index, item)| self.schema(item, resource).map_err(|it| it.in_item(index));
            list.array()?.iter().enumerate().map(parse).collect()
        })
    }

    fn named(
        &mut self,
        keywords: Keywords<'a>,
        keyword: &str,
        resource: &Resource<'a>,
    ) -> Result<BTreeMap<String, NodeId>, DocumentError> {
        let named = keywords.read(keyword, |object| {
            let mut named = BTreeMap::new();
            for (name, schema) in object.object()? {
                if keyword != "dependencies" || !matches!(schema, Json::Array(_)) {
                    let id = self.schema(schema, resource).map_err(|it| it.in_member(name))?;
                    named.insert((**name).to_owned(), id);
                }
            }
            Ok(named)
        });
        Ok(named?.unwrap_or_default())
    }

    fn add(&mut self, node: SchemaNode) -> Result<NodeId, DocumentError> {
        if self.nodes.len() >= NODES_MAX {
            return Err(DocumentError::new(format!(
                "the schema has more than {NODES_MAX} subschemas"
            )));
        }
        self.nodes.push(node);
        Ok(NodeId(self.nodes.len() - 1))
    }

    /// A reference may lead to any place of a document, and so to further references.
    fn link(&mut self) -> Result<(), String> {
        let mut texts = HashMap::new();
        while let Some(Reference { from, text, resource }) = self.unlinked.pop() {
            let target =
                self.find(text, &resource).and_then(|(it, outer)| Ok(self.schema(it, &outer)?));
            let target = target.map_err(|error| format!("$ref {:?}: {error}", short(text)))?;
            self.nodes[from.0].all_of.insert(0, target);
            texts.insert(from.0, text);
        }
        let in_place = |node: &SchemaNode| node.in_place().map(|edge| edge.target.0).collect();
        let Some(cycle) = find_cycle(&self.nodes.iter().map(in_place).collect::<Vec<_>>()) else {
            return Ok(());
        };
        let text = short(cycle.iter().find_map(|node| texts.get(node)).unwrap_or(&"#"));
        Err(format!("$ref {text:?} leads back to itself, without a property or an item between"))
    }

    fn find(
        &self,
        text: &str,
        from: &Resource<'a>,
    ) -> Result<(&'a Json<'a>, Resource<'a>), String> {
        let (address, fragment) = split_fragment(text);
        let by_url = || self.resources.get(&join(&from.base, address).ok()?);
        let resource =
            if address.is_empty() { Some(from) } else { by_url().or(self.imports.get(address)) };
        let resource =
            resource.ok_or("no reference of the schema has that name, and nothing is fetched")?;
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        let target = match fragment.strip_prefix('/') {
            Some(pointer) => pointer.split('/').try_fold(resource.root, part),
            None if fragment.is_empty() => Some(resource.root),
            None => {
                self.anchors.get(&(ptr::from_ref(resource.root), fragment.to_string())).copied()
            }
        };
        Ok((target.ok_or("the document has no such part")?, resource.clone()))
    }
}

/// The earlier drafts ignore the keywords beside `$ref`.
fn is_only_reference(keywords: Keywords<'_>) -> bool {
    keywords.draft <= Draft::V7 && keywords.get("$ref").is_some()
}

fn split_fragment(url: &str) -> (&str, &str) {
    url.split_once('#').unwrap_or((url, ""))
}

fn join(base: &Url, address: &str) -> Result<Url, DocumentError> {
    let url =
        base.join(split_fragment(address).0).ok().filter(|url| url.as_str().len() <= URL_BYTES_MAX);
    url.ok_or_else(|| {
        DocumentError::new(format!("{:?} is no valid URL, or is too long", short(address)))
    })
}

/// Follows one token of a JSON pointer.
fn part<'a>(whole: &'a Json<'a>, token: &str) -> Option<&'a Json<'a>> {
    match whole {
        Json::Object(members) => members.get(&*token.replace("~1", "/").replace("~0", "~")),
        Json::Array(items) => items.get(token.parse::<usize>().ok()?),
        _ => None,
    }
}

/// The cost of one pass over the node's keywords, in steps of a `Budget`.
fn steps(node: &SchemaNode) -> usize {
    let limits = &node.limits;
    let dependent = limits.dependent_required.iter().flat_map(|(name, it)| it.iter().chain([name]));
    let values = limits.values.iter().flat_map(|values| values.0.keys());
    let texts = limits.required.iter().chain(dependent).chain(values).chain(&limits.pattern);
    let texts = texts.chain(&limits.idle_items);
    let names = node.edges().map(|edge| edge.name).chain(texts.map(String::as_str));
    let numbers = limits.numbers().map(steps_for_number);
    names.map(|name| steps_for_bytes(name.len())).chain(numbers).sum()
}
