use iceberg::spec::{Schema, Type};
use serde_json::{Value, json};
use thalweg_schema_formats::{ColumnSchema, ColumnTree, SchemaFormat, SchemaWithReferences};

use super::{Columns, RECORD};

fn tree(format: SchemaFormat, text: &str) -> ColumnTree {
    let source = SchemaWithReferences { format, text: text.to_owned(), imports: Vec::new() };
    let schema = ColumnSchema::new(&source).unwrap();
    schema.tree(schema.type_name(&[0]).unwrap()).unwrap()
}

fn record(name: &str, fields: &[(&str, Value)]) -> Value {
    let fields: Vec<_> = fields.iter().map(|it| json!({"name": it.0, "type": it.1})).collect();
    json!({"type": "record", "name": name, "fields": fields})
}

fn avro(fields: &[(&str, Value)]) -> ColumnTree {
    tree(SchemaFormat::Avro, &record("Root", fields).to_string())
}

fn decimal(precision: u32, scale: u32) -> Value {
    json!({"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale})
}

fn describe(kind: &Type) -> String {
    match kind {
        Type::Struct(fields) => {
            let fields = fields.fields().iter().filter(|field| field.name != RECORD);
            let fields = fields.map(|it| format!("{} {}", it.name, describe(&it.field_type)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(", "))
        }
        Type::List(list) => format!("[{}]", describe(&list.element_field.field_type)),
        Type::Map(map) => format!("map<{}>", describe(&map.value_field.field_type)),
        scalar => scalar.to_string().replace(' ', ""),
    }
}

/// Binds the trees in turn. After a restart, each must find its columns again and add none.
#[track_caller]
fn check(mut trees: Vec<ColumnTree>, expected: &str) -> Columns {
    let mut columns = Columns::new();
    for tree in &mut trees {
        columns = columns.bind(tree).unwrap().unwrap_or(columns);
    }
    assert_eq!(describe(&columns.schema().as_struct().clone().into()), expected);

    let stored = serde_json::to_string(&*columns.schema()).unwrap();
    let schema: Schema = serde_json::from_str(&stored).unwrap();
    let last_id = schema.highest_field_id();
    let restarted = Columns::of_schema(schema.into(), last_id).unwrap();
    for tree in trees.iter().rev() {
        let mut again = tree.clone();
        assert!(restarted.bind(&mut again).unwrap().is_none());
        assert_eq!(&again, tree);
    }
    columns
}

#[test]
fn fields_are_added_at_any_level_and_never_removed() {
    let items = |fields| json!({"type": "array", "items": record("Item", fields)});
    let first = [("price", json!("int"))];
    let second = [("count", json!("int")), ("price", json!("long"))];
    check(
        vec![
            avro(&[("id", json!("long")), ("items", items(&first))]),
            avro(&[("items", items(&second)), ("note", json!(["null", "string"]))]),
        ],
        "{id long, items [{price long, count int}], note string}",
    );
}

#[test]
fn numbers_widen_and_other_changes_add_a_column() {
    let total = |types: &[Value]| types.iter().map(|it| avro(&[("total", it.clone())])).collect();
    check(total(&[json!("int"), json!("long"), json!("int")]), "{total long}");
    check(total(&[json!("float"), json!("double")]), "{total double}");
    check(
        total(&[decimal(5, 2), decimal(9, 2), decimal(9, 3)]),
        "{total decimal(9,2), total_2 decimal(9,3)}",
    );
    check(
        total(&[json!("int"), json!("string"), json!(["int", "string"]), json!("long")]),
        "{total long, total_2 string, total_3 string}",
    );
    let list = |items| json!({"type": "array", "items": items});
    check(total(&[list("int"), list("string")]), "{total [int], total_2 [string]}");
}

#[test]
fn taken_names_get_a_number() {
    let ints =
        |names: &[&str]| avro(&names.iter().map(|it| (*it, json!("int"))).collect::<Vec<_>>());
    check(vec![ints(&["id", "ID", "id"])], "{id int, ID_2 int, id_3 int}");
    check(vec![ints(&["a", "A"]), ints(&["A_2"])], "{a int, A_2 int, A_2_2 int}");
    check(vec![ints(&["a.b", "a_b", ""])], "{a_b int, a_b_2 int, _ int}");
    let own = record("Own", &[("offset", json!("long"))]);
    check(vec![avro(&[(RECORD, own)])], "{_record_2 {offset long}}");
}

#[test]
fn id_of_a_dropped_column_is_not_used_again() {
    let columns = Columns::of_schema(Columns::new().schema(), 40).unwrap();
    let evolved = columns.bind(&mut avro(&[("id", json!("int"))])).unwrap().unwrap();
    assert_eq!(evolved.schema().field_id_by_name("id"), Some(41));
}

#[test]
fn table_has_at_most_2000_columns() {
    let wide = |prefix: &str| {
        let names: Vec<_> = (0..1000).map(|number| format!("{prefix}{number}")).collect();
        avro(&names.iter().map(|name| (name.as_str(), json!("int"))).collect::<Vec<_>>())
    };
    let columns = Columns::new().bind(&mut wide("a")).unwrap().unwrap();
    let error = columns.bind(&mut wide("b")).err().unwrap();
    assert_eq!(error, "the table would have more than 2000 columns");
}

#[test]
fn deep_schema_can_be_stored_and_ends_in_json_text() {
    let wrap = |inner, level| record(&format!("Level{level}"), &[("a", inner)]);
    let deep = (0..30).fold(json!("int"), wrap);
    let expected = format!("{}string{}", "{a ".repeat(20), "}".repeat(20));
    check(vec![tree(SchemaFormat::Avro, &deep.to_string())], &expected);
}

#[test]
fn avro_types_get_their_columns() {
    let logical = |kind, name| json!({"type": kind, "logicalType": name});
    let cases = [
        (logical("int", "date"), "date"),
        (logical("int", "time-millis"), "time"),
        (logical("long", "timestamp-millis"), "timestamptz"),
        (logical("long", "local-timestamp-micros"), "timestamp"),
        (logical("long", "timestamp-nanos"), "long"),
        (logical("string", "uuid"), "string"),
        (decimal(39, 0), "string"),
        (json!({"type": "fixed", "name": "Hash", "size": 2}), "binary"),
        (json!({"type": "map", "values": ["null", "float"]}), "map<float>"),
        (record("Empty", &[]), "string"),
    ];
    for (kind, column) in cases {
        check(vec![tree(SchemaFormat::Avro, &kind.to_string())], &format!("{{value {column}}}"));
    }
    check(vec![avro(&[("next", json!(["null", "Root"]))])], "{next string}");
}

#[test]
fn json_schema_types_get_their_columns() {
    let id = json!({"properties": {"id": {"type": "integer"}}});
    let cases = [
        (json!({"type": ["number", "null"]}), "double"),
        (json!({"oneOf": [{"type": "null"}, {"type": "boolean"}]}), "boolean"),
        (json!({"enum": [1, 2]}), "long"),
        (json!({"type": ["integer", "string"]}), "string"),
        (json!({"type": "array", "items": id}), "[{id long}]"),
        (json!({"type": "array", "items": [{"type": "integer"}]}), "string"),
        (json!({"type": "object"}), "string"),
        (json!({"type": "object", "additionalProperties": {"type": "number"}}), "map<double>"),
        (json!({"allOf": [id, {"properties": {"b": {"type": "string"}}}]}), "{b string, id long}"),
        (json!({"allOf": [id], "anyOf": [{"required": ["id"]}, {"required": ["b"]}]}), "{id long}"),
        (json!({"oneOf": [id, {"properties": {"b": {}}}]}), "string"),
        (json!({"$ref": "#"}), "string"),
    ];
    for (kind, column) in cases {
        let schema = json!({"type": "object", "properties": {"a": kind}});
        check(vec![tree(SchemaFormat::Json, &schema.to_string())], &format!("{{a {column}}}"));
    }
}

#[test]
fn protobuf_types_get_their_columns() {
    let cases = [
        ("sint32", "int"),
        ("uint32", "long"),
        ("uint64", "decimal(20,0)"),
        ("map<int32, bytes>", "map<binary>"),
        ("repeated Root", "[string]"),
        ("google.protobuf.Timestamp", "timestamptz"),
        ("google.protobuf.Int64Value", "long"),
        ("google.protobuf.Any", "string"),
    ];
    for (kind, column) in cases {
        let text = format!(
            r#"syntax = "proto3"; import "google/protobuf/timestamp.proto";
            import "google/protobuf/wrappers.proto"; import "google/protobuf/any.proto";
            message Root {{ {kind} a = 1; }}"#
        );
        check(vec![tree(SchemaFormat::Protobuf, &text)], &format!("{{a {column}}}"));
    }
}
