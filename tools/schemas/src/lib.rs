//! Turns Avro, Protobuf and JSON Schema records into JSON, with the schemas of a registry.
