apiVersion: v2
name: to-json
description: Prints the YAML documents of the value `yaml` as JSON, so that the tests need no other parser than Helm's
version: 0.0.0
