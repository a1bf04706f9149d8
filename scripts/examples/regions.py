"""The generated regions of a language's page: copies of files, and commands with their output.

A region named after a file of the project holds that file. A region named `output` holds a block
with one command, which is written by hand, and the standard output of that command.
"""

import re
from collections.abc import Callable, Mapping

REGION = re.compile(r"<!-- generated: (\S+) -->\n(.*?)<!-- /generated -->", re.DOTALL)
OUTPUT = "output"
SYNTAX = {"py": "python", "mjs": "js", "rs": "rust", "mod": "text", "txt": "text", "avsc": "json"}


class Error(Exception):
    """A page is malformed, or a command has failed."""


def with_files(page: str, files: Mapping[str, str]) -> str:
    """Copies the files into the page, which must show or link them all: a reader needs them."""
    shown = {region[1] for region in REGION.finditer(page)} - {OUTPUT}
    linked = {name for name in files if f"/{name})" in page}
    if missing := files.keys() - shown - linked:
        raise Error(f"add a link to the file, or a region `<!-- generated: {min(missing)} -->`")
    if unknown := shown - files.keys():
        raise Error(f"the project has no file {min(unknown)}")

    def copy(region: re.Match[str]) -> str:
        name = region[1]
        if name == OUTPUT:
            return region[0]
        ending = name.rpartition(".")[2]
        return marked(name, f"**`{name}`**\n\n```{SYNTAX.get(ending, ending)}\n{files[name]}```")

    return REGION.sub(copy, page)


def with_outputs(page: str, run: Callable[[str], str]) -> str:
    def show(region: re.Match[str]) -> str:
        if region[1] != OUTPUT:
            return region[0]
        commands = re.findall(r"^\$ (.+)$", region[2], re.MULTILINE)
        if len(commands) != 1:
            raise Error(f"a region `{OUTPUT}` needs exactly one line `$ COMMAND`")
        return marked(OUTPUT, f"```console\n$ {commands[0]}\n{stable(run(commands[0]))}\n```")

    return REGION.sub(show, page)


def marked(name: str, content: str) -> str:
    return f"<!-- generated: {name} -->\n{content}\n<!-- /generated -->"


def stable(output: str) -> str:
    """Removes colours, durations, and the statistics of Node's test runner."""
    output = re.sub(r"\x1b\[[\d;]*m", "", output)
    output = re.sub(r"\b\d+(\.\d+)?m?s\b( \([\d:]+\))?", "…", output)
    output = re.sub(r"(^ℹ .*\n)+", "…\n", output, flags=re.MULTILINE)
    return output.expandtabs().strip()
