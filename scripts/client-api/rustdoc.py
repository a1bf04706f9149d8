"""Gets rustdoc's JSON for the packages of a workspace.

Rustdoc runs without Cargo: JSON output needs RUSTC_BOOTSTRAP on a stable toolchain, and with that
variable Cargo would compile the dependencies again.
"""

import json
import os
import shlex
import subprocess
from pathlib import Path
from typing import Any

Json = Any

# The features that serve only our own tests.
PRIVATE_FEATURES = {"internal", "testing"}


def document(name: str, source: Path, options: list[str], version: str = "0.0.0") -> Json:
    """Documents the crate whose root is the file `source`."""
    command = ["rustdoc", str(source), "--crate-name", name, "--edition=2024", "--cap-lints=allow"]
    command += ["-Zunstable-options", "--output-format=json", "--output=-", *options]
    variables = os.environ | {"RUSTC_BOOTSTRAP": "1", "CARGO_PKG_VERSION": version}
    return json.loads(subprocess.check_output(command, env=variables))


def cargo(*arguments: str) -> list[Json]:
    command = [*shlex.split(os.environ.get("CARGO", "cargo")), *arguments, "--all-features", "-q"]
    return [json.loads(line) for line in subprocess.check_output(command).splitlines()]


class Workspace:
    """The workspace of the current folder. Reuses the libraries that `cargo doc` has checked."""

    def __init__(self) -> None:
        [metadata] = cargo("metadata", "--format-version=1", "--filter-platform=host-tuple")
        self.packages = {each["name"].replace("-", "_"): each for each in metadata["packages"]}
        self.dependencies = {node["id"]: node["deps"] for node in metadata["resolve"]["nodes"]}
        self.libraries: dict[str, Path] = {}
        self.documented: dict[str, Json] = {}
        output = "--message-format=json-render-diagnostics"
        for message in cargo("check", "--workspace", "--exclude=thalweg-export", "--lib", output):
            match message:
                # A library with a second file was built for a macro or a build script.
                case {"target": {"kind": [kind, *_]}, "filenames": [file, *others]}:
                    if kind == "proc-macro" or (file.endswith(".rmeta") and not others):
                        self.libraries[message["package_id"]] = Path(file)

    def sources(self, name: str) -> Path:
        return Path(self.packages[name]["manifest_path"]).with_name("src")

    def crate(self, name: str) -> Json:
        if name not in self.documented:
            self.documented[name] = self.document(name, self.sources(name))
        return self.documented[name]

    def document(self, name: str, sources: Path) -> Json:
        """Documents these sources with the dependencies and the public features of a package."""
        package = self.packages[name]
        folders = {library.parent for library in self.libraries.values()}
        options = [f"-Ldependency={folder}" for folder in folders]
        features = package["features"].keys() - PRIVATE_FEATURES
        options += [f'--cfg=feature="{feature}"' for feature in sorted(features)]
        for dependency in self.dependencies[package["id"]]:
            if library := self.libraries.get(dependency["pkg"]):
                options.append(f"--extern={dependency['name']}={library}")
        return document(name, sources / "lib.rs", options, package["version"])
