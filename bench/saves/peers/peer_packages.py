"""Installs the pinned packages of the peers below build/peers/saves. Each function raises Missing with the reason."""

import json
import shutil
from pathlib import Path

from systems import ROOT, Missing, Workshop, run_tool, tool

SOURCES = Path(__file__).resolve().parent
WORKSHOP = Workshop(ROOT / "build" / "peers" / "saves")


def copy_sources(name: str) -> Path:
    return shutil.copytree(SOURCES / name, WORKSHOP.folder / name, dirs_exist_ok=True)


def install_from_npm(name: str) -> Path:
    """Returns the folder with our sources of a peer and its node_modules."""
    tool("node", "Node.js 26 has it")
    npm = tool("npm", "Node.js 26 has it")
    folder = copy_sources(name)
    # No install script runs. That of @scarf/scarf, on which Restate's server depends, would report the installation.
    command = [npm, "ci", "--ignore-scripts", "--include=optional", "--no-audit", "--no-fund", "--no-update-notifier"]
    WORKSHOP.once(name, [folder / "package-lock.json"], lambda: run_tool(command, folder, {"SCARF_ANALYTICS": "false"}))
    return folder


def npm_version(folder: Path, package: str) -> str:
    return str(json.loads((folder / "package.json").read_text())["dependencies"][package])


def npm_program(folder: Path, pattern: str) -> Path:
    """Returns a native program from the package that npm has chosen for this platform, once it has printed its version."""
    program = next((folder / "node_modules").glob(pattern), None)
    if program is None:
        raise Missing(f"npm has installed no {Path(pattern).name} for this platform")
    run_tool([str(program), "--version"], environment={"DO_NOT_TRACK": "1"})
    return program


def install_from_maven(name: str) -> Path:
    """Returns the folder with our compiled classes in classes/ and the libraries in lib/."""
    javac = tool("javac", "JDK 25 has it")
    maven = tool("mvn", "Maven 3.10 has it")
    folder = copy_sources(name)
    sources = sorted((SOURCES / name).glob("*.java"))

    def build() -> None:
        shutil.rmtree(folder / "lib", ignore_errors=True)  # it may hold other versions
        run_tool([maven, "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=lib"], folder)
        run_tool([javac, "--release", "25", "-d", "classes", "-cp", "lib/*", *map(str, sources)], folder)

    WORKSHOP.once(name, [folder / "pom.xml", *sources, run_tool([javac, "-version"])], build)
    return folder
