"""Uses Quern as other projects do: builds tests/package/outside in each way that docs/install.md names, and runs it.

    python3 -B tests/package/main.py                  # every way; Quern is compiled for it three times
    python3 -B tests/package/main.py installed --quern build/release      # one way, with libraries that are there

Everything lies under build/package. Exit code 0: all of it works, 1: something does not, 2: wrong usage.
"""

import argparse
import functools
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OUTSIDE = ROOT / "tests/package/outside"
WORK = ROOT / "build/package"
PREFIX = WORK / "prefix"
CLANG = "clang++-19"
OFFLINE = "-DQUERN_BOOST_DOWNLOAD=OFF"

STACK_PROBES = "-fstack-clash-protection"
# The other flags that a user's compile command may contain: include folders, the language, and flags that CMake adds.
OWN_FLAGS = r"-isystem|-I.*|-std=(c|gnu)\+\+23|-o|-c|-O\d|-g|-DNDEBUG|-fPI[CE]|-D\w+_EXPORTS|[^-].*"


class Failed(Exception):
    """A problem that users of Quern would have."""


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    """Runs a command, which must succeed, and returns what it printed."""
    words = [str(word) for word in command]
    done = subprocess.run(words, cwd=ROOT, env=os.environ | (env or {}), text=True, capture_output=True, check=False)
    if done.returncode != 0:
        lines = (done.stdout + done.stderr).splitlines()
        raise Failed("\n".join([f"{shlex.join(words)}  ended with {done.returncode}:", *lines[-40:]]))
    return done.stdout


def fresh(name: str) -> Path:
    """Returns an empty folder."""
    folder = WORK / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder


def configure(source: Path, build: Path, *options: str) -> None:
    run("cmake", "--fresh", "-G", "Ninja", "-S", source, "-B", build, "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON", *options)


def check_flags(build: Path) -> None:
    """Checks that the program gets stack probes, and no flag of Quern's own build."""
    commands = json.loads((build / "compile_commands.json").read_text())
    command = next(entry["command"] for entry in commands if entry["file"].endswith("/outside/failures.cc"))
    if STACK_PROBES not in command:
        raise Failed(f"a program that links Quern is compiled without {STACK_PROBES}")
    strange = [flag for flag in shlex.split(command) if flag != STACK_PROBES and not re.fullmatch(OWN_FLAGS, flag)]
    link = run("ninja", "-C", build, "-t", "commands", "router").splitlines()[-1]
    strange += re.findall(r"\S*mold\S*|-Wl,--wrap\S*", link)
    if strange:
        raise Failed(f"flags of Quern's own reach a program that links it: {shlex.join(strange)}")


def check_without_jemalloc(file: Path) -> None:
    if "libjemalloc" in run("readelf", "-d", file):
        raise Failed(f"{file.name} must not link jemalloc")


def use(name: str, *options: str) -> None:
    """Configures, builds and runs the outside project. Objects of an earlier run are reused."""
    build = WORK / name
    configure(OUTSIDE, build, *options)
    check_flags(build)
    run("cmake", "--build", build)
    if re.search("/include/boost/", run("ninja", "-C", build, "-t", "deps", "CMakeFiles/router.dir/failures.cc.o")):
        raise Failed("a header of Quern includes Boost: programs with another version of it would not compile")
    for file in (build / "libask.so", build / "sanitized"):
        if file.exists():
            check_without_jemalloc(file)
    run("ctest", "--test-dir", build, "--output-on-failure", "--no-tests=error")


def check_python_client(prefix: Path) -> None:
    """Checks that the installed client is exactly the project that tests/python installs with pip."""
    share = prefix / "share/quern"
    found = {str(path.relative_to(share)): path.read_bytes() for path in (share / "python").rglob("*") if path.is_file()}
    expected = {name: (ROOT / name).read_bytes() for name in run("git", "ls-files", "python").split()}
    wrong = sorted(name for name in found | expected if found.get(name) != expected.get(name))
    if wrong:
        raise Failed(f"files of the Python client in {share} are missing, changed or surplus: {', '.join(wrong)}")


def check_installed(prefix: Path) -> None:
    """Checks that every public header and the Python client are installed, and that no symbol of Boost is visible."""
    check_python_client(prefix)
    headers = {str(path.relative_to(prefix / "include")) for path in (prefix / "include").rglob("*.h")}
    public = [path for path in run("git", "ls-files", "*/include/*.h").split() if not re.match("bench|runtime/support|(cluster|remoting/gossip)/testing", path)]
    run(prefix / "bin/quern", "--version")
    missing = {path.split("/include/")[1] for path in public} - headers
    if missing:
        raise Failed(f"public headers that are not installed: {', '.join(sorted(missing))}")
    for file in (*prefix.rglob("*.cmake"), *prefix.rglob("*.pc")):
        if re.search("Boost::|boost_(fiber|context)", file.read_text()):
            raise Failed(f"{file.name} makes programs link the machine's Boost")
    for archive in prefix.rglob("libquern_*.a"):
        symbol = re.search(r"\S*(?<!\d)5boost\S*| (make|jump|ontop)_fcontext", run("nm", "-P", archive))
        if symbol:
            raise Failed(f"{archive.name} has a symbol that may clash with another Boost: {symbol.group()}")


@functools.cache  # no way changes the installed files
def install(build: Path) -> None:
    shutil.rmtree(PREFIX, ignore_errors=True)
    run("cmake", "--install", build, "--prefix", PREFIX)
    check_installed(PREFIX)


# --- the ways --------------------------------------------------------------------------------------------------------


def installed(build: Path) -> None:
    """cmake --install, then find_package(quern)"""
    install(build)
    fixed = re.search(r"^CMAKE_POSITION_INDEPENDENT_CODE:\w+=OFF$", (build / "CMakeCache.txt").read_text(), re.MULTILINE)
    shared = "OFF" if fixed else "ON"  # the presets leave it out
    use("installed", f"-DCMAKE_PREFIX_PATH={PREFIX}", f"-DSHARED_LIBRARY={shared}")


def components(build: Path) -> None:
    """find_package(quern COMPONENTS runtime) on a machine without protobuf, OpenSSL and NATS"""
    install(build)
    without = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{package}=ON" for package in ("Protobuf", "OpenSSL")]
    without += [f"-DQUERN_LIB_{library}=OFF" for library in ("nats", "nghttp2", "sqlite3", "zstd", "brotlienc", "z", "snappy")]
    use("components", f"-DCMAKE_PREFIX_PATH={PREFIX}", "-DQUERN_PARTS=runtime;runtime_testing;OPTIONAL_COMPONENTS;node", *without)


def without_actors(build: Path, component: str, program: str) -> None:
    """Builds and runs the project that uses only `component`, and checks what it links."""
    install(build)
    folder = WORK / component
    without = [f"-DQUERN_LIB_{library}=OFF" for library in ("nats", "nghttp2", "sqlite3")]
    configure(ROOT / f"tests/package/{component}_only", folder, f"-DCMAKE_PREFIX_PATH={PREFIX}", *without)
    run("cmake", "--build", folder)
    link = run("ninja", "-C", folder, "-t", "commands", program).splitlines()[-1]
    needless = re.findall(r"libnats|libquern_(?:runtime\.a|cluster|control_plane)", link)
    if needless:
        raise Failed(f"quern::{component} links {', '.join(needless)}")
    run(folder / program)


def gossip(build: Path) -> None:
    """find_package(quern COMPONENTS gossip) on a machine without NATS and SQLite"""
    without_actors(build, "gossip", "members")


def channel(build: Path) -> None:
    """find_package(quern COMPONENTS channel) on a machine without NATS and SQLite"""
    without_actors(build, "channel", "basics")


def clang(build: Path) -> None:
    """an installed Quern that g++ has compiled, and a program that clang compiles"""
    if not shutil.which(CLANG):
        print(f"        {CLANG} is not installed: skipped")
        return
    install(build)
    use("clang", f"-DCMAKE_PREFIX_PATH={PREFIX}", "-DCMAKE_BUILD_TYPE=Release", f"-DCMAKE_CXX_COMPILER={CLANG}")


def pkg_config(build: Path) -> None:
    """pkg-config, without CMake"""
    install(build)
    folder = fresh("pkg-config")
    path = {"PKG_CONFIG_PATH": ":".join(str(file.parent) for file in PREFIX.rglob("quern.pc"))}
    compiler = shutil.which("c++") or "g++"
    for package, program in (("quern_runtime", "failures.cc"), ("quern", "cluster.cc")):
        flags = shlex.split(run("pkg-config", "--cflags", "--libs", package, env=path))
        if STACK_PROBES not in flags:
            raise Failed(f"{package}.pc lacks {STACK_PROBES}")
        run(compiler, OUTSIDE / program, "-o", folder / "program", *flags)
        run(folder / "program")


def allocator(build: Path) -> None:
    """which links get jemalloc from pkg-config, and the opt-outs"""
    install(build)
    if not list(PREFIX.rglob("jemalloc.specs")):
        print("        this build has no jemalloc: skipped")
        return
    folder = fresh("allocator")
    path = {"PKG_CONFIG_PATH": ":".join(str(file.parent) for file in PREFIX.rglob("quern.pc"))}
    compiler = shutil.which("c++") or "g++"

    def flags(*options: str) -> list[str]:
        return shlex.split(run("pkg-config", *options, "quern_runtime", env=path))

    main_file, program = folder / "allocator.o", folder / "program"
    run(compiler, "-c", OUTSIDE / "allocator.cc", "-o", main_file, *flags("--cflags"))
    for malloc, options in (("libjemalloc", ()), ("libc.so", ("--define-variable=jemalloc=",))):
        run(compiler, main_file, "-o", program, "-Wl,--as-needed", *flags("--libs", *options))
        run(program, malloc)

    (folder / "small.cc").write_text("#include <cstdlib>\nint main() { return std::malloc(1) == nullptr; }\n")
    for option in ("-shared", "-fsanitize=address", "-fsanitize=thread"):
        run(compiler, "-fPIC", option, folder / "small.cc", "-o", folder / option[1:], *flags("--libs"))
        check_without_jemalloc(folder / option[1:])

    configure(OUTSIDE, folder / "off", f"-DCMAKE_PREFIX_PATH={PREFIX}", "-DQUERN_PARTS=runtime;runtime_testing", "-DQUERN_JEMALLOC=OFF")
    if "jemalloc" in run("ninja", "-C", folder / "off", "-t", "commands", "router").splitlines()[-1]:
        raise Failed("a program gets jemalloc although QUERN_JEMALLOC is off")


def deb(build: Path) -> None:
    """the Debian package, checked by lintian and unpacked"""
    folder = fresh("deb")
    run("cpack", "-G", "DEB", "--config", build / "CPackConfig.cmake", "-B", folder)
    package = next(folder.glob("*.deb"))
    if shutil.which("lintian"):
        run("lintian", "--fail-on", "error", package)
    run("dpkg-deb", "-x", package, folder / "root")
    check_installed(folder / "root/usr")
    use("deb-program", f"-DCMAKE_PREFIX_PATH={folder}/root/usr")


def expect_refusal(sentence: str, *command: str | Path) -> None:
    """Runs a command, which must fail with a message that matches `sentence`."""
    try:
        run(*command)
    except Failed as failure:
        if not re.search(sentence, " ".join(str(failure).split())):
            raise
    else:
        raise Failed(f"{shlex.join(map(str, command))}  succeeded instead of saying: {sentence}")


def boost(_: Path) -> None:
    """which of Debian's files of Boost.Fiber an offline machine links, and what it is told if they do not suffice"""
    if not Path("/etc/debian_version").exists() or "CONDA_PREFIX" in os.environ:
        print("        Boost is not Debian's: skipped")
        return
    folder = fresh("boost")
    build = folder / "build"
    configure(OUTSIDE, build, "-DQUERN_FROM=folder", f"-DQUERN_SOURCE={ROOT}", "-DQUERN_BUILD_CLUSTER=OFF", OFFLINE)
    for target, library in (("router", "libboost_fiber.a"), ("ask", "libboost_fiber.so")):
        if library not in run("ninja", "-C", build, "-t", "commands", target).splitlines()[-1]:
            raise Failed(f"{target} does not link {library}")

    run("cmake", build, "-DQUERN_INSTALL=ON")
    expect_refusal("cannot be installed.*QUERN_BOOST_SOURCE_DIR", "cmake", "--install", build, "--prefix", folder / "prefix")
    expect_refusal("ThreadSanitizer needs.*QUERN_BOOST_SOURCE_DIR", "cmake", build, "-DQUERN_SANITIZE=thread")
    expect_refusal("is not the top folder", "cmake", build, f"-DQUERN_BOOST_SOURCE_DIR={folder}")
    for name in ("boost/version.hpp", "libs/fiber/src/context.cpp", "libs/context/src/fiber.cpp"):
        (folder / name).parent.mkdir(parents=True)
        (folder / name).write_text('#define BOOST_LIB_VERSION "1_74"\n')
    expect_refusal("has Boost 1.74, but", "cmake", build)


def subdirectory(_: Path) -> None:
    """add_subdirectory, Debug, without a download"""
    use("subdirectory", "-DQUERN_FROM=folder", f"-DQUERN_SOURCE={ROOT}", "-DCMAKE_BUILD_TYPE=Debug", OFFLINE)


def fetch_content(_: Path) -> None:
    """FetchContent of the last commit, RelWithDebInfo, without clusters, by clang where it is installed"""
    options = ["-DQUERN_BUILD_CLUSTER=OFF", "-DQUERN_BUILD_SQLITE=OFF"]
    options += [f"-DCMAKE_CXX_COMPILER={CLANG}"] if shutil.which(CLANG) else []
    commit = run("git", "rev-parse", "HEAD").strip()
    source = (f"-DQUERN_SOURCE=file://{ROOT}", f"-DQUERN_COMMIT={commit}")
    use("fetch-content", "-DQUERN_FROM=git", *source, "-DCMAKE_BUILD_TYPE=RelWithDebInfo", *options)


FROM_SOURCE = (boost, subdirectory, fetch_content)
WAYS = (installed, components, gossip, channel, clang, pkg_config, allocator, deb, boost, subdirectory, fetch_content)


def own_build() -> Path:
    """Compiles Quern as for a package, with CMake's own Release flags."""
    build = WORK / "quern"
    parts = ("-DQUERN_BUILD_TESTS=OFF", "-DQUERN_BUILD_BENCH=OFF", "-DQUERN_BUILD_SAMPLES=OFF")
    configure(ROOT, build, "-DCMAKE_BUILD_TYPE=Release", "-DCMAKE_INSTALL_PREFIX=/usr", *parts)
    run("cmake", "--build", build)
    return build


def main() -> int:
    parser = argparse.ArgumentParser(description="Uses Quern as other projects do.")
    names = {way.__name__: way for way in WAYS}
    parser.add_argument("ways", nargs="*", metavar="way", help=f"of: {', '.join(names)} (default: all)")
    parser.add_argument("--quern", type=Path, help="a build of Quern to install, instead of one made for it")
    arguments = parser.parse_args()
    unknown = [name for name in arguments.ways if name not in names]
    if unknown:
        parser.error(f"unknown way {unknown[0]}; the known ones are: {', '.join(names)}")

    failed = 0
    build: Path | None = arguments.quern and arguments.quern.resolve()
    for name in arguments.ways or names:
        began = time.monotonic()
        try:
            if build is None and names[name] not in FROM_SOURCE:
                print("compiling Quern as for a package", flush=True)
                build = own_build()
            names[name](build or ROOT)
            print(f"ok      {name}: {names[name].__doc__}  ({time.monotonic() - began:.0f} s)", flush=True)
        except Failed as failure:
            failed += 1
            print(f"FAILED  {name}: {names[name].__doc__}\n{failure}", flush=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
