"""The systems that run side by side: how each is found, built and started.

A peer's program is built below build/peers, from our source in bench/peers and a package of the peer, or it is a ready
program that NAME_PROGRAM names. A peer that is not at hand raises Missing with the reason, which the table states.
"""

import hashlib
import os
import pathlib
import shutil
import signal
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

import catalog
import fingerprint

ROOT = pathlib.Path(__file__).resolve().parents[2]
PEERS = ROOT / "bench" / "peers"
BUILD_SECONDS = 20 * 60
WORKERS_WORD = "{workers}"  # in a command, it stands for the number of workers


class Missing(Exception):
    """Why a system cannot be run here, in a sentence for the report."""


@dataclass
class System:
    name: str
    title: str
    command: list = field(default_factory=list)  # the name and the options of the workload are appended
    version: str = ""
    missing: str = ""
    sizes: dict = field(default_factory=dict)    # per workload: the usual size of its program, or a smaller one
    environment: dict = field(default_factory=dict)
    workers: int = catalog.WORKERS
    has_jit: bool = False
    words: dict = field(default_factory=dict)    # per workload: the words that stand for its name in a command

    def start(self):
        return [word.replace(WORKERS_WORD, str(self.workers)) for word in self.command]

    def command_for(self, workload, divide=1):
        size = max(1, self.sizes[workload] // (1 if self.has_jit or workload in catalog.FIXED_SIZES else divide))
        return [*self.start(), *self.words.get(workload, [workload]), "--workers", str(self.workers), "--size", str(size)]


def run_tool(command, cwd=None, environment=None):
    """Standard output of a tool; Missing with its last words when it fails."""
    name = pathlib.Path(command[0]).name
    try:
        child = subprocess.Popen(command, cwd=cwd, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                 stderr=subprocess.PIPE, text=True, start_new_session=True,
                                 env={**os.environ, **(environment or {})})
    except OSError as error:
        raise Missing(f"{name}: {error.strerror}") from error
    try:
        output, errors = child.communicate(timeout=BUILD_SECONDS)
    except subprocess.TimeoutExpired as error:
        raise Missing(f"{name} has not ended within {BUILD_SECONDS} s") from error
    finally:
        if child.poll() is None:  # it has timed out, or we are being stopped
            os.killpg(child.pid, signal.SIGKILL)
            child.wait()
    if child.returncode != 0:
        wrong = [line for line in (errors + output).splitlines() if "error" in line.lower()]
        last = wrong or errors.strip().splitlines() or ["no output"]
        raise Missing(f"{name} failed: {last[0].strip()[:160]}")
    return output


def tool(name, why):
    path = shutil.which(name)
    if path is None:
        raise Missing(f"no {name}: {why}")
    return path


class Workshop:
    """Where peers are built: copies of our sources, remembered by what they were built from."""

    def __init__(self, folder):
        self.folder = folder.absolute()  # tools run in other folders

    def copy(self, *names):
        """Sources of bench/peers/NAME, in the workshop; what was built there stays."""
        for name in names:
            shutil.copytree(PEERS / name, self.folder / name, dirs_exist_ok=True)
        return self.folder / names[0]

    def once(self, name, inputs, build):
        """Calls `build` unless it succeeded before with the same inputs (strings and paths)."""
        digest = hashlib.sha256()
        for item in inputs:
            digest.update(item.read_bytes() if isinstance(item, pathlib.Path) else str(item).encode())
        stamp = self.folder / f"{name}.built"
        if stamp.exists() and stamp.read_text() == digest.hexdigest():
            return
        stamp.unlink(missing_ok=True)
        build()
        stamp.write_text(digest.hexdigest())


def sources_of(*names):
    """Every file of bench/peers/NAME."""
    return [path for name in names for path in sorted((PEERS / name).rglob("*")) if path.is_file()]


def read_sizes(system):
    """Asks a program which workloads it has, with their usual sizes."""
    listing = run_tool([*system.start(), "--list"], environment=system.environment)
    try:
        system.sizes = {name: int(size) for name, size in (line.split() for line in listing.splitlines() if line.strip())}
    except ValueError as error:
        raise Missing(f"{pathlib.Path(system.command[0]).name} --list does not print a workload and a size per line") from error


def git_version(folder):
    return run_tool(["git", "-C", str(folder), "log", "-1", "--format=%h of %cs", fingerprint.measured_commit(folder) or "HEAD"]).strip()


# --- C++ -------------------------------------------------------------------------------------------------------------


def compile_cc(workshop, name, sources, flags, inputs=()):
    """Our harness and one peer's program."""
    harness = ROOT / "bench" / "harness"
    program = workshop.folder / f"{name}_workloads"
    all_sources = [*sources, *sorted((harness / "src").glob("*.cc")), ROOT / "runtime/support/src/subprocess.cc",
                   ROOT / "runtime/support/src/watched_process.cc"]
    includes = [harness / "include", ROOT / "runtime/support/include", ROOT / "runtime/include"]
    compiler = os.environ.get("CXX", "c++")
    command = [compiler, "-std=c++23", "-O3", "-DNDEBUG", *(f"-I{folder}" for folder in includes), *map(str, all_sources),
               "-o", str(program), *flags, "-pthread"]
    tool(compiler, "a C++23 compiler")
    headers = sorted((harness / "include").rglob("*.h"))
    workshop.once(name, [*all_sources, *headers, *sources_of(name), *inputs, " ".join(command)],
                  lambda: run_tool(command))
    return [str(program)]


def debian_caf_version():
    if not pathlib.Path("/usr/include/caf/all.hpp").exists():
        raise Missing("Debian's libcaf-dev is not installed")
    return "Debian " + run_tool(["dpkg-query", "-W", "-f", "${Version}", "libcaf-dev"])


def caf_remote(workshop):
    version = debian_caf_version()
    return compile_cc(workshop, "caf_remote", sources_of("caf_remote"), ["-lcaf_io", "-lcaf_core"], [version]), version


def caf(workshop):
    version = debian_caf_version()
    return compile_cc(workshop, "caf", [PEERS / "caf" / "caf_workloads.cc"], ["-lcaf_core"], [version]), version


def grpc(workshop):
    protoc, plugin = (tool(name, "Debian's protobuf-compiler-grpc has it") for name in ("protoc", "grpc_cpp_plugin"))
    if not pathlib.Path("/usr/include/grpcpp/grpcpp.h").exists():
        raise Missing("Debian's libgrpc++-dev is not installed")
    version = "Debian " + run_tool(["dpkg-query", "-W", "-f", "${Version}", "libgrpc++-dev"])
    folder = workshop.copy("grpc")
    run_tool([protoc, "--cpp_out=.", "--grpc_out=.", f"--plugin=protoc-gen-grpc={plugin}", "sink.proto"], cwd=folder)
    libraries = run_tool(["pkg-config", "--libs", "grpc++", "protobuf"]).split()
    return compile_cc(workshop, "grpc", sorted(folder.glob("*.cc")), libraries, [version]), version


# --- Go --------------------------------------------------------------------------------------------------------------


def build_go(workshop, name, generates=False):
    go = tool("go", "the peers in Go need it")
    folder = workshop.copy(name, "go_harness")
    program = folder / f"{name.replace('-', '_')}_workloads"
    version = run_tool([go, "env", "GOVERSION"]).strip()

    def build():
        if generates:
            run_tool([go, "generate", "."], cwd=folder, environment={"GOFLAGS": "-mod=mod"})
        run_tool([go, "build", "-mod=mod", "-o", str(program), "."], cwd=folder)

    workshop.once(name, [*sources_of(name, "go_harness"), version], build)
    return [str(program)], version


def proto_actor(workshop, name="proto-actor", generates=False):
    command, go = build_go(workshop, name, generates)
    text = (PEERS / name / "go.mod").read_text()
    version = next(line.split()[1] for line in text.splitlines() if "protoactor-go v" in line)
    return command, f"{version}, {go}"


# --- Rust ------------------------------------------------------------------------------------------------------------


def build_rust(workshop, name, *shared):
    cargo = tool("cargo", "the peers in Rust need it")
    folder = workshop.copy(name, "rust_harness", *shared)
    target = workshop.folder / "rust"
    version = run_tool([cargo, "--version"]).split()[1]
    workshop.once(name, [*sources_of(name, "rust_harness", *shared), version], lambda: run_tool(
        [cargo, "build", "--release", "--target-dir", str(target)], cwd=folder))
    text = (folder / "Cargo.toml").read_text()
    pinned = next(line.split('"=')[1].split('"')[0] for line in text.splitlines() if line.startswith(f"{name} = "))
    return [str(target / "release" / f"{name}_workloads")], f"{pinned}, Rust {version}"


def actix(workshop):
    return build_rust(workshop, "actix")


def kameo(workshop):
    return build_rust(workshop, "kameo", "rust_tasks")


def ractor(workshop):
    return build_rust(workshop, "ractor", "rust_tasks")


# --- Erlang ----------------------------------------------------------------------------------------------------------


def erlang(workshop, module="erlang_workloads"):
    erl, erlc = tool("erl", "Debian's erlang-base has it"), tool("erlc", "Debian's erlang-base has it")
    folder = workshop.copy("erlang")
    sources = sources_of("erlang")
    workshop.once("erlang", [*sources, erlc], lambda: run_tool([erlc, "-o", str(folder), *map(str, sources)]))
    release = run_tool([erl, "-noshell", "-eval", 'io:put_chars(erlang:system_info(otp_release)), halt().'])
    threads = f"{WORKERS_WORD}:{WORKERS_WORD}"
    distribution = ["+zdbbl", "32768", "-nocookie", "-epmd_module", "erlang_remote"]
    return [erl, "+S", threads, "+P", "5000000", *distribution, "-noshell", "-noinput", "-pa", str(folder),
            "-s", module, "main", "-extra"], f"OTP {release}"


# --- Java ------------------------------------------------------------------------------------------------------------


def pekko(workshop, main="bench.Main"):
    java, javac = (tool(name, "JDK 25 has it") for name in ("java", "javac"))
    maven = tool("mvn", "it brings Pekko's libraries")
    folder = workshop.copy("pekko")
    classes, libraries = folder / "target" / "classes", folder / "target" / "lib"

    def build():
        shutil.rmtree(libraries, ignore_errors=True)  # it may hold other versions
        run_tool([maven, "-q", "-B", "dependency:copy-dependencies", f"-DoutputDirectory={libraries}"], cwd=folder)
        run_tool([javac, "--release", "25", "-d", str(classes), "-cp", f"{libraries}/*", *map(str, sorted(folder.rglob("*.java")))])

    version = run_tool([javac, "-version"]).strip()
    workshop.once("pekko", [*sources_of("pekko"), version], build)
    pinned = (PEERS / "pekko" / "pom.xml").read_text().split("pekko-actor-typed_2.13</artifactId>")[1]
    pinned = pinned.split("<version>")[1].split("<")[0]
    return [java, "-cp", f"{classes}:{libraries}/*", main], f"{pinned}, {version}"


# --- all --------------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Peer:
    name: str
    title: str
    build: Callable | None = None  # Workshop -> (command, version); raises Missing. None: only a ready program
    arguments: tuple = ()    # appended after the name of the workload
    sizes: tuple = ()        # pairs (workload, size) where the usual size would take too long
    without: tuple = ()      # workloads that make no sense for this system
    environment: tuple = ()
    folder: str = ""         # of its source in bench/peers, where that is not its name
    has_jit: bool = False    # smaller runs would measure its compiler, so its sizes are never divided

    def prepare(self, workshop: Workshop) -> tuple[list[str], str]:
        """Returns the command and the version of the ready program, or else of one that it builds. Raises Missing."""
        folder = self.folder or self.name
        prefix = folder.upper().replace("-", "_")
        if named := os.environ.get(f"{prefix}_PROGRAM"):
            program = shutil.which(os.path.expanduser(named))
            if program is None:
                raise Missing(f"{prefix}_PROGRAM names no executable file: {named}")
            return [os.path.abspath(program)], os.environ.get(f"{prefix}_VERSION") or f"unknown version ({prefix}_VERSION is not set)"
        if self.build is None:
            raise Missing(f"{prefix}_PROGRAM is not set: it names a ready program of bench/peers/{folder}")
        return self.build(workshop)


PEERS_ALL = (
    Peer("caf", "CAF", caf),
    Peer("goakt", "goakt"),
    Peer("erlang", "Erlang/OTP", erlang),
    Peer("pekko", "Pekko", pekko, has_jit=True),
    Peer("pekko-64", "Pekko with throughput 64", pekko, ("--throughput", "64"), without=("ask", "ask-thread", "idle-actors"),
         folder="pekko", has_jit=True),
    Peer("proto-actor", "proto.actor", proto_actor),
    Peer("ergo", "Ergo", without=("ask-thread",)),
    Peer("sobjectizer", "SObjectizer"),
    Peer("kameo", "kameo", kameo),
    Peer("ractor", "ractor", ractor),
    Peer("actix-together", "actix on one thread", actix, folder="actix"),
    Peer("actix-apart", "actix on two threads", actix, ("--apart",),
         (("ping-pong", 100_000), ("thread-ring", 100_000), ("ask", 50_000)), ("ask-thread", "idle-actors"), folder="actix"),
)


@dataclass(frozen=True)
class Lineup:
    """The programs that are compared. Those of Quern and the floor are relative to bench/ in a build folder."""

    quern: str
    floor: str  # empty if there is none
    peers: tuple


LOCAL = Lineup("workloads/quern_workloads", "floor/quern_floor", PEERS_ALL)
REMOTE = Lineup("remote/quern_remote_workloads", "remote/quern_remote_floor",
                (*(peer for peer in PEERS_ALL if peer.name in ("ergo", "proto-actor", "goakt", "erlang")),
                 Peer("caf", "CAF", caf_remote, folder="caf_remote"), Peer("grpc", "gRPC", grpc)))
SHAPES = Lineup("shapes/quern_shapes", "", (
    Peer("proto-actor", "proto.actor", partial(proto_actor, name="proto-actor-shapes", generates=True), folder="proto-actor-shapes"),
    Peer("erlang", "Erlang/OTP", partial(erlang, module="erlang_shapes"), folder="erlang-shapes"),
    Peer("erlang-no-spin", "Erlang/OTP without spinning", partial(erlang, module="erlang_shapes"), folder="erlang-shapes",
         environment=(("ERL_FLAGS", "+sbwt none +sbwtdcpu none +sbwtdio none"),)),
    Peer("pekko", "Pekko", partial(pekko, main="bench.Shapes"), folder="pekko-shapes",
         environment=(("JAVA_TOOL_OPTIONS", "-XX:+UseParallelGC -Xms2g"),)),
))


def find_all(programs, workshop_folder, wanted, say, lineup=LOCAL):
    """Quern, the floor, and each of the wanted peers, built or with the reason why not."""
    workshop_folder.mkdir(parents=True, exist_ok=True)
    workshop = Workshop(workshop_folder)
    commit = git_version(ROOT) if (ROOT / ".git").exists() else ""
    systems = [System("quern", "Quern", [str(programs / lineup.quern)], commit)]
    if lineup.floor:
        systems.append(System("floor", "floor", [str(programs / lineup.floor)]))
    for system in systems:
        read_sizes(system)
    for peer in lineup.peers:
        system = System(peer.name, peer.title, environment=dict(peer.environment), has_jit=peer.has_jit)
        systems.append(system)
        if peer.name not in wanted:
            system.missing = "not asked for"
            continue
        try:
            say(f"prepare {peer.title}")
            command, system.version = peer.prepare(workshop)
            system.command = command
            read_sizes(system)
            system.sizes.update({name: size for name, size in peer.sizes if name in system.sizes})
            for name in peer.without:
                system.sizes.pop(name, None)
            system.command = [*command, *peer.arguments]
        except Missing as missing:
            system.missing = str(missing)
            say(f"    {peer.title} is left out: {missing}")
    return systems
