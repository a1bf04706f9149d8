//! Reading with a reader's schema, in the form for serde. The client's tests have the ordinary
//! changes of schemas.

use fastrand::Rng;
use thalweg_harness::mutate;

use super::{assert_contains, avro, encode, protobuf, source, with_stack};
use crate::SchemaFormat::{Avro, Protobuf};
use crate::{Encoder, Schema};

fn read(reader: &str, writer: &str, payload: &[u8]) -> Result<String, String> {
    let writer = Schema::new(&source(Avro, writer, &[]))?;
    Encoder::new(&source(Avro, reader, &[]), None)?.read(&writer, payload)
}

#[test]
fn mutated_payloads_are_read_and_written_again_or_refused() {
    for (format, schema, json) in
        [(Avro, avro::ORDER, avro::ORDER_JSON), (Protobuf, protobuf::PROTO3, protobuf::PROTO3_JSON)]
    {
        let source = source(format, schema, &[]);
        let reader = Encoder::new(&source, None).unwrap();
        let writer = Schema::new(&source).unwrap();
        let original = encode(&source, None, json).unwrap();
        let text = reader.read(&writer, &original).unwrap();
        assert_eq!(encode(&source, None, &text).as_ref(), Ok(&original), "{text}");
        let mut rng = Rng::with_seed(1);
        let mut read_count = 0;
        for _ in 0..300 {
            let mut payload = original.clone();
            mutate(&mut rng, &mut payload, std::slice::from_ref(&original));
            let Ok(text) = reader.read(&writer, &payload) else { continue };
            // Only writing checks limits such as the precision of a decimal.
            let Ok(again) = encode(&source, None, &text) else { continue };
            assert_eq!(reader.read(&writer, &again), Ok(text));
            read_count += 1;
        }
        assert!(0 < read_count && read_count < 300, "{format}: {read_count}");
    }
}

#[test]
fn endless_values_are_refused() {
    let nulls = r#"{"type":"array","items":"null"}"#;
    let refusal = read(nulls, nulls, b"\xfe\xff\xff\xff\xff\x7f").unwrap_err();
    assert_contains(&refusal, "too many parts or levels");
    let chain = r#"{"type":"record","name":"A","fields":[{"name":"a","type":["null","A"]}]}"#;
    let refusal = with_stack(1024 * 1024, || read(chain, chain, &[2; 1000]).unwrap_err());
    assert_contains(&refusal, "too many parts or levels");
}

#[test]
fn name_takes_precedence_over_an_alias() {
    let record = |fields| format!(r#"{{"type":"record","name":"A","fields":[{fields}]}}"#);
    let reader = record(r#"{"name":"new","aliases":["old"],"type":"int"}"#);
    let writer = record(r#"{"name":"new","type":"int"},{"name":"old","type":"int"}"#);
    assert_eq!(read(&reader, &writer, &[2, 4]).unwrap(), r#"{"new":1}"#);
}

#[test]
fn decimal_keeps_its_scale() {
    let decimal = |scale: u8| {
        format!(r#"{{"type":"bytes","logicalType":"decimal","precision":9,"scale":{scale}}}"#)
    };
    assert_eq!(read(&decimal(2), &decimal(2), &[125]).unwrap(), r#""1.25""#);
    let [cents, mills] = [2, 3].map(|scale| format!(r#"["null",{}]"#, decimal(scale)));
    assert_contains(&read(&mills, &cents, &[2, 2, 125]).unwrap_err(), "different scales");
}
