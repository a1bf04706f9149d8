"""Checks that each language's page matches its project, and runs its tests and its service."""

import argparse
import difflib
import os
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from regions import Error, with_files, with_outputs
from services import Programs, check_service, check_workers

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = {
    "python": ["python billing.py", "python mailer.py"],
    "java": ["java -jar target/shop-1.0.jar billing", "java -jar target/shop-1.0.jar mailer"],
    "spring": ["java -jar target/shop-1.0.jar"],
    "go": ["./shop billing", "./shop mailer"],
    "node": ["node billing.mjs", "node mailer.mjs"],
    "rust": ["./shop billing", "./shop mailer"],
}
BUILDS = {
    "java": "mvn -q package -DskipTests",
    "spring": "mvn -q package -DskipTests",
    "go": "go build",
}
# `orders` has only tests, which run in the environment of `python`.
LANGUAGES = [*PROGRAMS, "orders"]
LOCK_FILES = {"constraints.txt", "go.sum", "package-lock.json"}
# The first command of a project also downloads or compiles its dependencies.
SECONDS_MAX = 600


def run(*command: str | Path, cwd: Path = ROOT, env: Mapping[str, str] | None = None) -> str:
    """Returns the standard output, and passes standard error on."""
    done = subprocess.run(
        command,
        cwd=cwd,
        env=env,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        encoding="utf-8",
        timeout=SECONDS_MAX,
    )
    if done.returncode != 0:
        line = shlex.join(map(str, command))
        raise Error(f"`{line}` ended with {done.returncode}\n{done.stdout}")
    return done.stdout


@dataclass
class Project:
    """A folder in which the commands of a page can run."""

    language: str
    folder: Path
    env: dict[str, str]

    def run(self, line: str) -> str:
        print(f"{self.language}: {line}", flush=True)
        return run(*shlex.split(line), cwd=self.folder, env=self.env)


def project_files(language: str) -> dict[str, str]:
    if language == "rust":
        folder = ROOT / "client/examples"
        return {it: (folder / it).read_text("utf-8") for it in ("typed_service.rs", "shop.rs")}
    project = ROOT / "examples" / language
    names = run("git", "ls-files", "--cached", "--others", "--exclude-standard", cwd=project)
    return {
        name: (project / name).read_text(encoding="utf-8")
        for name in names.splitlines()
        if name not in LOCK_FILES and (project / name).exists()
    }


def install_wheel(binary: Path, pip: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        wheel = run(sys.executable, "packaging/python/build_wheel.py", binary, folder).strip()
        run(pip, "install", "--no-index", "--force-reinstall", wheel)


def prepare(language: str, binary: Path) -> Project:
    env = {name: value for name, value in os.environ.items() if not name.startswith("THALWEG")}
    env |= {"no_proxy": "127.0.0.1," + env.get("no_proxy", ""), "PYTHONDONTWRITEBYTECODE": "1"}
    if language == "rust":
        return Project(language, binary.parent / "examples", env)
    if language == "orders":
        env = prepare("python", binary).env | {"PYTEST_ADDOPTS": "-p no:cacheprovider"}
        return Project(language, ROOT / "examples/orders", env)
    copy = run(ROOT / "scripts/examples/prepare.sh", language).strip()
    project = Project(language, Path(copy), env)
    if language == "python":
        programs = project.folder / ".venv/bin"
        install_wheel(binary, programs / "pip")
        env["PATH"] = f"{programs}:{env['PATH']}"
        # Only this environment has the wheel, so the wheel's own tests run here, too.
        project.run(f"pytest -p no:cacheprovider {shlex.quote(str(ROOT))}/packaging/python/tests")
    else:
        env["THALWEG"] = str(binary)
    if language == "node":
        run(ROOT / "scripts/examples/node-addon.sh", project.folder)
    return project


def run_service(project: Project, binary: Path) -> None:
    if build := BUILDS.get(project.language):
        project.run(build)
    commands = [shlex.split(line) for line in PROGRAMS[project.language]]
    programs = Programs(commands, project.folder, project.env)
    check_service(project.language, binary, programs)
    check_workers(project.language, binary, programs)


def check(path: Path, binary: Path | None, write: bool) -> None:
    language = path.stem
    old = path.read_text(encoding="utf-8")
    new = with_files(old, project_files(language))
    if binary:
        project = prepare(language, binary.resolve())
        new = with_outputs(new, project.run)
        if language in PROGRAMS:
            run_service(project, binary.resolve())
    if write:
        path.write_text(new, encoding="utf-8")
    elif new != old:
        lines = difflib.unified_diff(old.splitlines(True), new.splitlines(True), "page", "project")
        raise Error(f"outdated; run `make examples ONLY={language} BLESS=1`\n{''.join(lines)}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("languages", nargs="*", default=LANGUAGES, help="default: all")
    parser.add_argument("--run", type=Path, metavar="THALWEG", help="also run tests and services")
    parser.add_argument("--write", action="store_true", help="rewrite the pages")
    options = parser.parse_args()
    if unknown := set(options.languages) - set(LANGUAGES):
        parser.error(f"there is no project {min(unknown)}; expected {', '.join(LANGUAGES)}")
    if options.run and not options.run.is_file():
        parser.error(f"there is no program {options.run}")

    status = 0
    for language in options.languages:
        page = f"docs/develop/{language}.md"
        try:
            check(ROOT / page, options.run, options.write)
            print(f"{page} matches its project", flush=True)
        except (Error, OSError, subprocess.TimeoutExpired) as error:
            print(f"{page}: {error}", file=sys.stderr)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
