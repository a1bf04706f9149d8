"""Lists an API as promises, which are worded so that every break removes a promise.

An exhaustive type, for example, promises the complete list of its fields or variants.

The API consists of the exports of some crates, and of all types of our other crates that users
reach through a field or a signature.
"""

from collections.abc import Callable, Iterator
from functools import partial

from rustdoc import Json
from syntax import Syntax, enclosed

# The promises of each item, by the item's name.
Api = dict[str, set[str]]
# The path of an item's definition, which identifies the item across crates.
Definition = tuple[str, ...]

OUR_PREFIX = "thalweg_"
EXHAUSTIVE = "exhaustive"
WIRE_MESSAGE = "has a wire format"
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}
# Names that several modules of the standard library define.
AMBIGUOUS_NAMES = {"Error", "IntoIter", "Iter", "Ordering", "Result", "Write"}


def list_api(roots: list[str], load: Callable[[str], Json]) -> Api:
    """The API of the crates `roots`. `load` returns rustdoc's JSON for a crate."""
    items = Items(load)
    for root in roots:
        items.export((root,), root.removeprefix(OUR_PREFIX))
    api: Api = {}
    while items.pending:
        name, definition = items.pending.pop()
        crate, item = items.find(definition)
        promises = Promises(items, crate).of_item(item) if item else ["opaque"]
        api.setdefault(name, set()).update(promises)
    return api


def definition_of(crate: Json, item: int) -> Definition:
    return tuple(crate["paths"][str(item)]["path"])


class Items:
    """Finds the items of the API, and names them independently of the files that define them."""

    def __init__(self, load: Callable[[str], Json]) -> None:
        self.load = load
        self.exported: dict[Definition, str] = {}
        self.reached: set[Definition] = set()
        self.pending: list[tuple[str, Definition]] = []

    def find(self, definition: Definition) -> tuple[Json, Json]:
        """The crate and the item; no item if it is foreign or hidden."""
        if definition[0].startswith(OUR_PREFIX):
            crate = self.load(definition[0])
            for item, summary in crate["paths"].items():
                if tuple(summary["path"]) == definition and item in crate["index"]:
                    return crate, crate["index"][item]
        return None, None

    def export(self, definition: Definition, name: str) -> None:
        crate, item = self.find(definition)
        if not item or "module" not in item["inner"]:
            self.exported.setdefault(definition, name)
            self.pending.append((name, definition))
            return
        for child in item["inner"]["module"]["items"]:
            child = crate["index"][str(child)]
            child = child["inner"].get("use", child)
            path = name if child.get("is_glob") else f"{name}::{child['name']}"
            self.export(definition_of(crate, child["id"]), path)

    def is_internal(self, definition: Definition) -> bool:
        return definition[0].startswith(OUR_PREFIX) and definition not in self.exported

    def mention(self, crate: Json, item: int) -> str:
        """Names an item in a signature. An internal item becomes a part of the API by this."""
        definition = definition_of(crate, item)
        home, last = definition[0], definition[-1]
        if home in ("core", "alloc", "std"):
            return f"{definition[1]}::{last}" if last in AMBIGUOUS_NAMES else last
        name = self.exported.get(definition, f"{home.removeprefix(OUR_PREFIX)}::{last}")
        if self.is_internal(definition) and definition not in self.reached:
            self.reached.add(definition)
            self.pending.append((name, definition))
        return name


class Promises:
    """Words the promises of the items of one crate."""

    def __init__(self, items: Items, crate: Json) -> None:
        self.items, self.crate = items, crate
        self.syntax = Syntax(partial(items.mention, crate))

    def visible(self, ids: list[int | None]) -> list[Json]:
        return [self.crate["index"][str(item)] for item in ids if item is not None]

    def of_item(self, item: Json) -> Iterator[str]:
        [(kind, inner)] = item["inner"].items()
        if kind == "struct":
            yield "struct" + self.syntax.generic(inner)
            yield from self.of_fields(item, inner["kind"])
        elif kind == "enum":
            yield from self.of_enum(item, inner)
        elif kind == "trait":
            yield from self.of_trait(inner)
        else:
            yield from of_member(item, self.syntax)
        for block in self.visible(inner.get("impls", inner.get("implementations", []))):
            yield from self.of_impl(block["inner"]["impl"], item["id"])

    def of_fields(self, item: Json, shape: Json) -> Iterator[str]:
        match shape:
            case {"tuple": ids}:
                form, has_private = " (%s)", None in ids
            case {"plain": named} | {"struct": named}:
                form, ids, has_private = " { %s }", named["fields"], named["has_stripped_fields"]
            case _:
                form, ids, has_private = "%s", [], False
        fields = {field["name"]: field["inner"]["struct_field"] for field in self.visible(ids)}
        yield from (f"field {name}: {self.syntax.text(kind)}" for name, kind in fields.items())
        if not has_private and "non_exhaustive" not in item["attrs"]:
            yield EXHAUSTIVE + form % ", ".join(sorted(fields))

    def of_enum(self, item: Json, enum: Json) -> Iterator[str]:
        yield "enum" + self.syntax.generic(enum)
        variants = self.visible(enum["variants"])
        if "non_exhaustive" not in item["attrs"]:
            # Not sorted: casts and a derived `Ord` depend on the order.
            names = [each["name"] for each in variants] + ["_"] * enum["has_stripped_variants"]
            yield f"{EXHAUSTIVE} {' | '.join(names)}"
        for variant in variants:
            inner, name = variant["inner"]["variant"], f"variant {variant['name']}"
            if inner["discriminant"]:
                name += f" = {inner['discriminant']['value']}"
            if "non_exhaustive" in variant["attrs"]:
                yield name
            yield from (f"{name}: {each}" for each in self.of_fields(variant, inner["kind"]))

    def of_trait(self, trait: Json) -> Iterator[str]:
        bounds = enclosed(": ", self.syntax.bounds(trait["bounds"]))
        yield "unsafe " * trait["is_unsafe"] + "trait" + self.syntax.generic(trait, bounds)
        if trait["is_dyn_compatible"]:
            yield "dyn compatible"
        required = []
        for member in self.visible(trait["items"]):
            yield from of_member(member, self.syntax)
            [inner] = member["inner"].values()
            if not inner.get("has_body") and not inner.get("value"):
                required.append(member["name"])
        yield f"requires {{ {', '.join(sorted(required))} }}"

    def of_impl(self, block: Json, owner: int) -> Iterator[str]:
        if block["blanket_impl"] or block["is_negative"]:
            return
        members, trait = self.visible(block["items"]), block["trait"]
        if trait:
            definition = definition_of(self.crate, trait["id"])
            if definition[-1] == "Wire":
                yield WIRE_MESSAGE
                return
            is_unnameable = self.items.is_internal(definition) and trait["id"] != owner
            if is_unnameable or definition[-1] in UNSTABLE_TRAITS:
                return
            members = [member for member in members if "assoc_type" in member["inner"]]
        path = block["for"].get("resolved_path", {})
        is_plain = path.get("id") == owner and not path["args"]
        target = "" if is_plain else f" for {self.syntax.text(block['for'])}"
        header = self.syntax.generic(block, enclosed(" ", self.syntax.text(trait)) + target)
        if trait:
            yield "impl" + header
        for member in members:
            for promise in of_member(member, Syntax(self.syntax.name_of, block["for"])):
                yield enclosed("impl", header, ": ") + promise


def of_member(item: Json, syntax: Syntax) -> Iterator[str]:
    """The promises of a function, a constant or a type alias."""
    name = item["name"]
    match item["inner"]:
        case {"function": {"header": header, "sig": signature} as function}:
            keywords = "async " * header["is_async"] + "unsafe " * header["is_unsafe"]
            yield f"{keywords}fn {name}" + syntax.generic(function, syntax.signature(signature))
            if header["is_const"]:
                yield f"fn {name} is const"
        case {"constant": constant} | {"assoc_const": constant}:
            yield f"const {name}: {syntax.text(constant['type'])}"
        case {"type_alias": alias} | {"assoc_type": alias}:
            rest = enclosed(": ", syntax.bounds(alias.get("bounds", [])))
            rest += enclosed(" = ", syntax.text(alias["type"]))
            yield f"type {name}" + syntax.generic(alias, rest)
        case other:
            raise NotImplementedError(f"add a case for the item {name}: {other}")
