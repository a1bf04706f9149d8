//! Compares our readers with the libraries of Avro and Protobuf, on values that those accept.

use apache_avro::types::Value as Avro;
use apache_avro::writer::datum::GenericDatumWriter;
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, SerializeOptions};
use protox::file::File;
use serde_json::{Value, json};
use thalweg_harness::number;

use crate::support::DecoderSetup;

const AVRO: &str = r#"{"type": "record", "name": "R", "fields": [
    {"name": "int", "type": "int"}, {"name": "long", "type": "long"},
    {"name": "double", "type": "double"}, {"name": "flag", "type": "boolean"},
    {"name": "notes", "type": {"type": "array", "items": ["null", "string"]}},
    {"name": "counts", "type": {"type": "map", "values": {"type": "array", "items": "long"}}}]}"#;

const PROTO3: &str = r#"syntax = "proto3"; package t;
    import "google/protobuf/any.proto"; import "google/protobuf/duration.proto";
    import "google/protobuf/empty.proto"; import "google/protobuf/field_mask.proto";
    import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
    import "google/protobuf/wrappers.proto";
    message M {
        int32 a = 1; int64 b = 2; uint32 c = 3; uint64 d = 4; sint32 e = 5; sint64 f = 6;
        fixed32 g = 7; fixed64 h = 8; sfixed32 i = 9; sfixed64 j = 10; float k = 11; double l = 12;
        bool m = 13; string n = 14; bytes o = 15; E p = 16; optional int32 q = 17; M r = 18;
        repeated sint32 s = 19; repeated double t = 20; repeated E u = 21; repeated M v = 22;
        map<int32, M> w = 23; map<bool, string> x = 24; map<string, E> y = 25;
        oneof z { int32 left = 26; M right = 27; }
        repeated google.protobuf.Any any = 28; google.protobuf.Duration span = 29;
        google.protobuf.Timestamp at = 30; google.protobuf.FieldMask mask = 31;
        google.protobuf.Struct doc = 32; google.protobuf.Int64Value wrapped = 33;
        enum E { ZERO = 0; ONE = 1; }
    }"#;

const PROTO2: &str = r#"syntax = "proto2"; package t;
    message M {
        required int32 a = 1; optional string b = 2 [default = "x"]; repeated fixed32 c = 3;
        optional group G = 4 { optional M inner = 1; repeated int32 d = 2 [packed = true]; }
        extensions 100 to 199;
    }
    extend M { optional int32 more = 100; repeated string tags = 101; }"#;

#[tokio::test]
async fn avro_of_the_library_is_read_back() {
    let setup = DecoderSetup::new("AVRO", &[AVRO]);
    let schema = apache_avro::Schema::parse_str(AVRO).unwrap();
    let writer = GenericDatumWriter::builder(&schema).build().unwrap();
    let mut rng = fastrand::Rng::with_seed(number("SEED").unwrap_or(1));
    for bits in 0..64 {
        let notes = [None, Some(String::from_iter([rng.char(..), rng.char('\0'..='\\')]))];
        let expected = json!({
            "int": rng.i32(..) >> (bits / 2), "long": rng.i64(..) >> bits,
            "double": f64::from(rng.i16(..)) / 8.0, "flag": rng.bool(), "notes": notes,
            "counts": {"b": [rng.i64(..)], "a": [], "": [1, 2]},
        });
        let value = Avro::try_from(expected.clone()).unwrap().resolve(&schema).unwrap();
        let json = setup.json(1, &writer.write_value_to_vec(value).unwrap()).await;
        assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), expected);
    }
}

fn json_of_the_library(descriptor: &MessageDescriptor, bytes: &[u8]) -> Value {
    let options = SerializeOptions::new()
        .use_proto_field_name(true)
        .skip_default_fields(false)
        .stringify_64_bit_integers(false);
    let message = DynamicMessage::decode(descriptor.clone(), bytes).unwrap();
    let mut serializer = serde_json::Serializer::new(Vec::new());
    message.serialize_with_options(&mut serializer, &options).unwrap();
    serde_json::from_slice(&serializer.into_inner()).unwrap()
}

/// Compares messages that have the sample's fields in any order and number, so that they merge.
async fn compare_protobuf(schema: &str, sample: Value) {
    let mut pool = DescriptorPool::global();
    pool.add_file_descriptor_proto(File::from_source("t.proto", schema).unwrap().into()).unwrap();
    let descriptor = pool.get_message_by_name("t.M").unwrap();
    let encode = |(name, value): (&String, &Value)| {
        let message = DynamicMessage::deserialize(descriptor.clone(), json!({name: value}));
        message.unwrap().encode_to_vec()
    };
    let fields: Vec<_> = sample.as_object().unwrap().iter().map(encode).collect();
    let setup = DecoderSetup::new("PROTOBUF", &[schema]);
    let mut rng = fastrand::Rng::with_seed(number("SEED").unwrap_or(1));
    for count in 0..100 {
        let bytes: Vec<_> = (0..count).flat_map(|_| rng.choice(&fields).unwrap().clone()).collect();
        let json = setup.json(1, &[&[0], &bytes[..]].concat()).await;
        let json: Value = serde_json::from_str(&json).unwrap();
        assert_eq!(json, json_of_the_library(&descriptor, &bytes), "{bytes:?}");
    }
    setup.survives_mutations(&[vec![0], fields.concat()].concat()).await;
}

#[tokio::test]
async fn proto3_gives_the_json_of_the_library() {
    let any = json!([
        {"@type": "x/t.M", "a": 1},
        {"@type": "x/google.protobuf.Duration", "value": "1s"},
        {"@type": "x/google.protobuf.Empty", "value": {}},
    ]);
    let sample = r#"{
        "a": -1, "b": -2, "c": 4294967295, "d": 18446744073709551615, "e": -5, "f": -6, "g": 7,
        "h": 8, "i": -9, "j": -10, "k": 0.1, "l": "NaN", "m": true, "n": "é\n", "o": "/wA=",
        "p": "ONE", "q": 0, "r": {"left": 0}, "s": [-1, 1], "t": [0.5], "u": ["ONE", 7], "v": [{}],
        "w": {"-1": {}, "0": {"a": 1}}, "x": {"false": ""}, "y": {"k": "ONE"}, "right": {"a": 1},
        "left": 3,
        "span": "-1.500s", "at": "2018-02-01T12:30:00.250Z", "mask": "orderId,a.bC",
        "doc": {"a": [1.5, null, "x", true, {}], "b": []}, "wrapped": 0}"#;
    let mut sample: Value = serde_json::from_str(sample).unwrap();
    sample["any"] = any;
    compare_protobuf(PROTO3, sample).await;
}

#[tokio::test]
async fn proto2_gives_the_json_of_the_library() {
    let group = json!({"inner": {"a": 0, "g": {}}, "d": [1, 2]});
    let sample = json!({"a": 1, "c": [1, 2], "g": group, "[t.more]": 3, "[t.tags]": ["a"]});
    compare_protobuf(PROTO2, sample).await;
}
