"""Writes the types and signatures of rustdoc's JSON in Rust's syntax."""

from collections.abc import Callable
from dataclasses import dataclass

from rustdoc import Json


def enclosed(before: str, text: str, after: str = "") -> str:
    return before + text + after if text else ""


@dataclass
class Syntax:
    name_of: Callable[[int], str]
    # The type that is written as `Self`, so that both spellings in the source give the same text.
    self_type: Json = None

    def joined(self, nodes: list[Json], separator: str = ", ") -> str:
        return separator.join(filter(None, map(self.text, nodes)))

    def bounds(self, nodes: list[Json]) -> str:
        return " + ".join(sorted(map(self.text, nodes)))

    def generic(self, item: Json, rest: str = "") -> str:
        """The item's generic parameters, then `rest`, then the item's `where` clause."""
        parameters = enclosed("<", self.joined(item["generics"]["params"]), ">")
        clause = enclosed(" where ", self.joined(item["generics"]["where_predicates"]))
        return parameters + rest + clause

    def signature(self, signature: Json) -> str:
        """Leaves out the names of the parameters, on which no caller depends."""
        inputs = ["self: " * (name == "self") + self.text(t) for name, t in signature["inputs"]]
        return f"({', '.join(inputs)})" + enclosed(" -> ", self.text(signature["output"]))

    def text(self, node: Json) -> str:
        """A type, a bound, a generic parameter or a generic argument."""
        match node:
            case None | {"kind": {"type": {"is_synthetic": True}}}:
                return ""
            case self.self_type:
                return "Self"
            case {"id": item, "args": arguments}:
                return self.name_of(item) + self.text(arguments)
            case {
                "borrowed_ref": {"lifetime": lifetime, "is_mutable": bool(is_mut), "type": inner}
            }:
                return "&" + enclosed("", lifetime, " ") + "mut " * is_mut + self.text(inner)
            case {"tuple": members}:
                return f"({self.joined(members)})"
            case {"slice": inner}:
                return f"[{self.text(inner)}]"
            case {"array": {"type": inner, "len": length}}:
                return f"[{self.text(inner)}; {length}]"
            case {"function_pointer": {"sig": signature}}:
                return "fn" + self.signature(signature)
            case {"impl_trait": bounds}:
                return "impl " + self.bounds(bounds)
            case {"dyn_trait": {"traits": traits, "lifetime": lifetime}}:
                return "dyn " + self.bounds(traits) + enclosed(" + ", lifetime)
            case {"qualified_path": {"self_type": inner, "name": name}}:
                return f"{self.text(inner)}::{name}"
            case {"trait": trait}:
                return ("?" if node.get("modifier") == "maybe" else "") + self.text(trait)
            case {"use": captured}:
                return f"use<{self.joined(captured)}>"
            case {"angle_bracketed": {"args": arguments, "constraints": constraints}}:
                return enclosed("<", self.joined(arguments + constraints), ">")
            case {"parenthesized": {"inputs": inputs, "output": output}}:
                return f"({self.joined(inputs)})" + enclosed(" -> ", self.text(output))
            case {"name": name, "binding": {"equality": inner}}:
                return f"{name} = {self.text(inner)}"
            case {"name": name, "binding": {"constraint": bounds}}:
                return f"{name}: {self.bounds(bounds)}"
            case {"name": str(name), "kind": {"lifetime": {"outlives": lifetimes}}}:
                return name + enclosed(": ", " + ".join(lifetimes))
            case {"name": str(name), "kind": {"type": {"bounds": bounds, "default": default}}}:
                bounded = name + enclosed(": ", self.bounds(bounds))
                return bounded + enclosed(" = ", self.text(default))
            case {"name": name, "kind": {"const": {"type": inner}}}:
                return f"const {name}: {self.text(inner)}"
            case {"bound_predicate": {"type": inner, "bounds": bounds}}:
                return f"{self.text(inner)}: {self.bounds(bounds)}"
            case {"resolved_path": inner} | {"trait_bound": inner} | {"type": inner}:
                return self.text(inner)
            case {"primitive": word} | {"generic": word} | {"const": {"expr": word}}:
                return str(word)
            case {"lifetime": word} | {"outlives": word} | {"param": word}:
                return str(word)
        raise NotImplementedError(f"add a case for this part of rustdoc's JSON: {node}")
