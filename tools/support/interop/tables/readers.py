"""DuckDB, pyiceberg and Java's Iceberg. Each returns the rows of a table as Python's values."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import date, datetime, time
from decimal import Decimal
from importlib import import_module, resources
from pathlib import Path
from typing import Any

from programs import documents

duckdb = import_module("duckdb")
catalogs = import_module("pyiceberg.catalog.rest")
tables = import_module("pyiceberg.table")
types = import_module("pyiceberg.types")

NAMESPACE = "topics"
# The values that ReadTables.java writes as `{"$TYPE": value}`.
JAVA_TYPES: dict[str, Callable[[Any], Any]] = {
    "$binary": bytes.fromhex,
    "$date": date.fromisoformat,
    "$decimal": Decimal,
    "$double": float,
    "$time": time.fromisoformat,
    "$timestamp": datetime.fromisoformat,
}


@dataclass
class Lake:
    """Where the tables are: at a folder's or a store's URL, or else in a catalog."""

    url: str = ""
    catalog: str = ""
    # The settings of the store, as Iceberg's libraries name them.
    store: dict[str, str] = field(default_factory=dict)


def python_values(arrow_table: Any) -> list[Any]:
    return list(arrow_table.to_pylist(maps_as_pydicts="strict"))


class DuckDb:
    def __init__(self, lake: Lake, work: Path) -> None:
        self.lake = lake
        # The extensions come from packages, and DuckDB checks their signatures.
        settings = {"autoinstall_known_extensions": False, "autoload_known_extensions": False}
        self.connection = duckdb.connect(config=settings | {"home_directory": str(work)})
        for name in ("httpfs", "avro", "iceberg"):
            package = Path(str(resources.files(f"duckdb_extension_{name}")))
            self.connection.load_extension(str(next(package.rglob("*.duckdb_extension"))))
        if store := lake.store:
            self.connection.execute(
                f"""create secret (type s3, url_style 'path', use_ssl false,
                    endpoint '{store["s3.endpoint"].removeprefix("http://")}',
                    region '{store["client.region"]}', key_id '{store["s3.access-key-id"]}',
                    secret '{store["s3.secret-access-key"]}')"""
            )
        if lake.catalog:
            options = f"type iceberg, endpoint '{lake.catalog}', authorization_type 'none'"
            self.connection.execute(f"attach '' as lake ({options})")

    def table(self, topic: str) -> str:
        if self.lake.catalog:
            return f'lake.{NAMESPACE}."{topic}"'
        return f"iceberg_scan('{self.lake.url.removeprefix('file://')}/{topic}')"

    def rows(self, source: str) -> list[Any]:
        return python_values(self.connection.sql(f"from {source}").to_arrow_table())

    def places(self, topic: str, condition: str = "true", *values: Any) -> list[tuple[int, int]]:
        """The partitions and offsets of the rows that meet the condition, in their order."""
        query = f'select _record.partition, _record."offset" from {self.table(topic)}'
        return sorted(self.connection.execute(f"{query} where {condition}", values).fetchall())


def pyiceberg_table(lake: Lake, topic: str) -> Any:
    if lake.catalog:
        return catalogs.RestCatalog("lake", uri=lake.catalog).load_table((NAMESPACE, topic))
    return tables.StaticTable.from_metadata(f"{lake.url}/{topic}", lake.store)


def column_type(found: Any) -> Any:
    """A type of pyiceberg in the form of `shapes.column_type`. A required field gets a mark."""
    if isinstance(found, types.StructType):
        return {it.name + "!" * it.required: column_type(it.field_type) for it in found.fields}
    if isinstance(found, types.ListType):
        return "list", column_type(found.element_type)
    if isinstance(found, types.MapType):
        return f"map<{found.key_type}>", column_type(found.value_type)
    return str(found)


def java_rows(java: list[str], catalog: str, lake: Lake, topics: list[str]) -> dict[str, list[Any]]:
    settings = json.dumps(lake.store | {"uri": catalog})
    lines = documents([*java, "ReadTables", settings, *topics])
    return {topic: [untagged(it[1]) for it in lines if it[0] == topic] for topic in topics}


def untagged(value: Any) -> Any:
    if isinstance(value, list):
        return [untagged(it) for it in value]
    if not isinstance(value, dict):
        return value
    for tag in value.keys() & JAVA_TYPES.keys():
        return JAVA_TYPES[tag](value[tag])
    return {key: untagged(it) for key, it in value.items()}
