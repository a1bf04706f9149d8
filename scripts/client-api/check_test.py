"""Shows that the check finds each kind of violation, and accepts compatible changes."""

import shutil
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory

from check import announced_names, decode, encode, violations
from listing import EXHAUSTIVE, WIRE_MESSAGE, Api, list_api
from rustdoc import Workspace, document

OPEN = "#[non_exhaustive] pub"
METHOD = "pub struct A(u8); impl A { pub %s { loop {} } }"
WIRE = f"mod wire {{ {OPEN} struct A; impl crate::Wire for A {{}} }}"

# The released source, the changed source, and a part of the expected message.
VIOLATIONS = {
    "removed_item": ("pub fn f() {}", "", "was removed"),
    "removed_method": (METHOD % "fn f()", METHOD % "fn g()", "`fn f()`"),
    "parameter": (METHOD % "fn f(a: Vec<u8>)", METHOD % "fn f(a: Vec<i8>)", "f(Vec<u8>)"),
    "receiver": (METHOD % "fn f(&self)", METHOD % "fn f(&mut self)", "f(self: &Self)"),
    "result": (METHOD % "fn f() -> u8", METHOD % "fn f() -> i8", "-> u8"),
    "bound": (METHOD % "fn f<T>()", METHOD % "fn f<T>() where T: Send", "f<T>()"),
    "now_async": (METHOD % "fn f()", METHOD % "async fn f()", "`fn f()`"),
    "lost_const": (METHOD % "const fn f()", METHOD % "fn f()", "is const"),
    "lost_trait": ("#[derive(Clone)] pub struct A;", "pub struct A;", "impl Clone"),
    "auto_trait": ("pub struct A(u8);", "pub struct A(std::rc::Rc<u8>);", "impl Send"),
    "field_type": ("pub struct A(pub u8);", "pub struct A(pub i8);", "field 0: u8"),
    "new_field": ("pub struct A {}", "pub struct A { pub b: u8 }", "`exhaustive"),
    "private_field": ("pub struct A {}", "pub struct A { b: u8 }", "`exhaustive"),
    "new_variant": ("pub enum A { B }", "pub enum A { B, C }", "`exhaustive B`"),
    "lost_variant": (f"{OPEN} enum A {{ B }}", f"{OPEN} enum A {{}}", "variant B"),
    "variant_field": ("pub enum A { B(u8) }", "pub enum A { B(u8, u8) }", "B: exhaustive"),
    "opened_struct": ("pub struct A;", f"{OPEN} struct A;", "`exhaustive`"),
    "opened_enum": ("pub enum A { B }", f"{OPEN} enum A {{ B }}", "`exhaustive B`"),
    "required_method": ("pub trait A {}", "pub trait A { fn f(&self); }", "requires"),
    "supertrait": ("pub trait A {}", "pub trait A: Send {}", "`trait`"),
    "new_struct": ("", "pub struct A { pub b: u8 }", "newly exhaustive"),
    "new_enum": ("", "pub enum A { B }", "newly exhaustive"),
    "wire_message": (WIRE, WIRE + "pub use wire::A;", "wire message"),
}

COMPATIBLE = {
    "new_types": ("", f"{OPEN} enum A {{ B }} {OPEN} struct C; pub struct D(u8);"),
    "open_struct": (f"{OPEN} struct A {{}}", f"{OPEN} struct A {{ pub b: u8 }}"),
    "open_enum": (f"{OPEN} enum A {{ B }}", f"{OPEN} enum A {{ B, C }}"),
    "provided_method": ("pub trait A {}", "pub trait A { fn f(&self) {} }"),
    "spelling": (METHOD % "fn f(a: u8) -> A", METHOD % "const fn f(b: u8) -> Self"),
    "moved": ("pub struct A;", "mod b { pub struct B; } pub use b::B as A;"),
    "hidden": ("", "#[doc(hidden)] pub struct A;"),
    "replaced_message": (WIRE + "pub use wire::A;", f"{OPEN} struct A;"),
}

# The structs whose new fields broke the users of 0.1.0: their names in protocol and client.
GROWN_STRUCTS = {
    "DescribeClusterResponse": "client::admin::ClusterDescription",
    "DescribedBroker": "client::admin::DescribedBroker",
    "DescribedDirectory": "client::admin::DescribedDirectory",
    "DescribedPartition": "client::DescribedPartition",
    "DescribedTopic": "client::DescribedTopic",
}

CHANGELOG = """# Changes

## Unreleased

`Prose`

### Upgrading from 1.0.0

`BesideTheTable`

| if you have | what changes | what to do |
|---|---|---|
| `A::f` or `B` | It is gone. | Call `A::g`. |

### Other changes

| `OtherTable` |

## 1.0.0

### Upgrading from 0.9.0

| `Earlier` |
"""


def api_of(modules: dict[str, str]) -> Api:
    """The API of a crate with these modules. One crate for all cases saves runs of rustdoc."""
    code = "".join(f"pub mod {name} {{ {body} }}\n" for name, body in modules.items())
    with TemporaryDirectory() as folder:
        source = Path(folder, "lib.rs")
        source.write_text("pub trait Wire {}\n" + code)
        crate = document("thalweg_sample", source, [])
    api = list_api(["thalweg_sample"], lambda _: crate)
    del api["sample::Wire"]
    return decode(encode(api))


class CheckTest(unittest.TestCase):
    def test_each_violation_is_found(self) -> None:
        apis = (api_of({name: case[side] for name, case in VIOLATIONS.items()}) for side in (0, 1))
        found = list(violations(*apis))
        for case, (_, _, expected) in VIOLATIONS.items():
            with self.subTest(case):
                self.assertIn(expected, str([why for name, why in found if f"::{case}::" in name]))

    def test_compatible_changes_pass(self) -> None:
        apis = (api_of({name: case[side] for name, case in COMPATIBLE.items()}) for side in (0, 1))
        self.assertEqual(list(violations(*apis)), [])

    def test_new_fields_of_reexported_structs_are_found(self) -> None:
        workspace, protocol = Workspace(), "thalweg_protocol"
        before = list_api(["thalweg_client"], workspace.crate)
        # The field also exposes a message that the client does not export.
        field = "pub added: crate::native::DescribeClusterRequest,"
        with TemporaryDirectory() as folder:
            sources = shutil.copytree(workspace.sources(protocol), Path(folder, "src"))
            for file in sources.glob("native/*.rs"):
                code = file.read_text()
                for struct in GROWN_STRUCTS:
                    code = code.replace(f"struct {struct} {{", f"struct {struct} {{ {field}")
                file.write_text(code)
            workspace.documented[protocol] = workspace.document(protocol, sources)
        current = list_api(["thalweg_client"], workspace.crate)
        found = list(violations(before, current))
        grown = [name for name, why in found if "no longer matches `exhaustive" in why]
        self.assertEqual(grown, sorted(GROWN_STRUCTS.values()))
        exposed = [name for name, why in found if "wire message" in why]
        self.assertEqual(exposed, ["protocol::DescribeClusterRequest"])


class AnnouncementTest(unittest.TestCase):
    def test_only_the_next_table_for_upgrading_counts(self) -> None:
        self.assertEqual(announced_names(CHANGELOG), {"A::f", "A::g", "B"})
        self.assertEqual(announced_names(CHANGELOG.replace("Unreleased", "1.1.0")), set())

    def test_each_break_needs_its_own_name(self) -> None:
        promises = {"async fn f()", "field x: u8", "variant V: exhaustive", "impl Copy"}
        released = {"c::A": {"struct", *promises}, "c::B": {"enum"}, "c::free": {"fn free()"}}
        current = {"c::A": {"struct"}, "c::free": {"fn free(u8)"}}
        names = {"A", "A::f", "A::x", "A::V", "B", "free"}
        self.assertEqual(list(violations(released, current, names)), [])
        for name in names:
            with self.subTest(name):
                [(_, why)] = violations(released, current, names - {name})
                self.assertIn(f"name `{name}` in the changelog", why)

    def test_one_name_announces_all_moves_to_admin(self) -> None:
        released = {"client::A": {EXHAUSTIVE}, "client::B": {"field a: Vec<client::A>"}}
        current = {
            "client::admin::A": {EXHAUSTIVE},
            "client::B": {"field a: Vec<client::admin::A>"},
        }
        self.assertEqual(len(list(violations(released, current))), 2)
        self.assertEqual(list(violations(released, current, {"admin::"})), [])
        current["client::admin::A"] = {"struct"}
        [(_, why)] = violations(released, current, {"admin::"})
        self.assertIn("name `A` in the changelog", why)

    def test_renamed_type_is_not_new(self) -> None:
        promises = {EXHAUSTIVE, WIRE_MESSAGE}
        self.assertEqual(list(violations({"c::A": promises}, {"c::B": promises}, {"A"})), [])
        grown = {"c::B": {*promises, "field x: u8"}}
        self.assertEqual(len(list(violations({"c::A": promises}, grown, {"A"}))), 2)

    def test_rules_for_new_types_allow_no_exception(self) -> None:
        current = {"c::A": {EXHAUSTIVE, WIRE_MESSAGE}}
        self.assertEqual(len(list(violations({}, current, {"A"}))), 2)


if __name__ == "__main__":
    unittest.main()
