#!/usr/bin/env python3
"""Walks the tracked files and reports what breaks the house rules: `python3 tools/lint/tidy.py`.

The rules are tables in rules.py; README.md says why each exists. Exit code 0: clean, 1: findings.
"""

import os
import re
import subprocess
import sys
import tomllib
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

import copies
import examples
import folders
import links
import names
import rules

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)[">]')
TEST_CASE = re.compile(r"\b(?:TYPED_)?TEST(?:_F|_P)?\s*\(\s*(\w+)\s*,\s*(\w+)\s*\)")
CTEST_NAME = re.compile(r"\badd_test\s*\(\s*NAME\s+([\w.${}-]+)")


@dataclass
class Finding:
    rule: str
    path: str
    line: int
    text: str
    warning: bool = False

    def __str__(self):
        kind = "warning" if self.warning else "error"
        return f"{self.path}:{self.line}: {kind}: [{self.rule}] {self.text}"


@dataclass
class Source:
    """One tracked file, read once."""

    path: str
    text: str
    lines: list = field(init=False)
    code: list = field(init=False)  # lines without comments and literals
    includes: list = field(init=False)  # (line number, path)

    def __post_init__(self):
        self.lines = self.text.split("\n")
        self.code = blank_comments_and_literals(self.text).split("\n") if self.is_cxx else []
        self.includes = [(n, m.group(1)) for n, line in enumerate(self.lines, 1) if (m := INCLUDE.match(line))]

    @property
    def is_cxx(self):
        return self.path.endswith((".h", ".cc"))

    @property
    def is_header(self):
        return self.path.endswith(".h")

    @property
    def is_public(self):
        return self.is_header and "/include/" in self.path

    @property
    def is_installed(self) -> bool:
        return self.is_public and self.module not in (None, "support")

    @property
    def module(self):
        return rules.module_of(self.path)

    @property
    def is_kit(self):
        """Belongs to a shipped test kit."""
        return self.module is not None and "/testing/" in self.path

    @property
    def zones(self):
        found = set()
        top = self.path.split("/", 1)[0]
        if self.module:
            found.add("modules")
        elif top == "tools":
            found.add("samples")  # programs as well
        elif top in ("samples", "tests", "bench"):
            found.add(top)
        if self.module in ("cluster", "datacenter"):
            found.add("placement")
        if self.is_header:
            found.add("headers")
        if self.is_public and self.module != "support":
            found.add("public")
        return found


COMMENT_OR_LITERAL = re.compile(
    r"//[^\n]*|/\*.*?\*/"  # comments
    r'|R"([^()\s\\]{0,16})\(.*?\)\1"'  # raw strings
    r'|"(?:\\.|[^"\\\n])*"'
    r"|(?<![0-9A-Za-z_])'(?:\\.|[^'\\\n])+'",  # not a digit separator
    re.DOTALL)


def blank_comments_and_literals(text):
    """Replaces comments and the insides of literals with spaces; line numbers stay."""
    return COMMENT_OR_LITERAL.sub(lambda match: re.sub(r"[^\n]", " ", match.group(0)), text)


def comment_lines(text):
    """Yields the line number and the text of each line of each comment."""
    for match in COMMENT_OR_LITERAL.finditer(text):
        if match.group(0).startswith(("//", "/*")):
            first = text.count("\n", 0, match.start()) + 1
            yield from enumerate(match.group(0).split("\n"), first)


# --- rules over one file ------------------------------------------------------------------------------------------------


def check_layers(source, header_homes):
    """Include direction, test kits and providers."""
    if source.module is None:
        return
    own_rank = rules.MODULES.index(source.module)
    for line, path in source.includes:
        generated = re.match(r"^quern/(\w+)/v1/.*\.pb\.h$", path)
        if generated:
            if source.module not in rules.PROTO_USERS.get(generated.group(1), ()):
                yield Finding("layers", source.path, line, f"{source.module} may not include {path}")
            continue
        home = header_homes.get(path)
        target = rules.module_of(home) if home else (re.match(r"^quern/(\w+)/", path) or [None, None])[1]
        if (source.module, target) == ("support", "runtime"):
            continue  # check_support() decides
        if target in rules.MODULES and rules.MODULES.index(target) > own_rank:
            yield Finding("layers", source.path, line,
                          f"{source.module} may not include {path}: arrows run {' <- '.join(rules.MODULES)}")
        if source.is_kit:
            continue
        if home and "/testing/" in home:
            yield Finding("layers", source.path, line, f"{path} is a test kit; only tests and test kits include it")
        if home and home.startswith("cluster/providers/") and not source.path.startswith("cluster/providers/"):
            yield Finding("layers", source.path, line,
                          f"{path} is a provider; only the program that links it includes it")
        if path == "quern/quern.h":
            yield Finding("layers", source.path, line, "quern/quern.h is for users; include what you need")


def base_headers(documents: dict[str, str]) -> set[str]:
    """Returns the headers that CMake lists for the target runtime_base."""
    target = documents.get("runtime/CMakeLists.txt", "").partition("NAME runtime_base")[2].partition("SRCS")[0]
    return set(re.findall(r"include/(\S+\.h)", target))


def check_support(source: Source, header_homes: dict[str, str], base: set[str]) -> Iterator[Finding]:
    """The support layer lies between runtime_base and the runtime, and is not installed."""
    for line, path in source.includes:
        of_runtime = path.startswith("quern/runtime/") or rules.module_of(header_homes.get(path, "")) == "runtime"
        if source.module == "support" and of_runtime and path not in base:
            yield Finding("support", source.path, line, f"{path} is no header of runtime_base (runtime/CMakeLists.txt)")
        if source.is_installed and path.startswith("quern/support/"):
            yield Finding("support", source.path, line, f"{path} is not installed, so only sources and private headers include it")
        if source.module == "runtime" and re.search(rules.RUNTIME_FENCE, path):
            yield Finding("support", source.path, line, f"{path}: the runtime needs no OpenSSL, no protobuf, and only quern::support")


def check_copies(source: Source) -> Iterator[Finding]:
    """The product has each mechanism once, and does not decide by the text of an error."""
    if source.module is None and not source.path.startswith("tools/"):
        return
    code = COMMENT_OR_LITERAL.sub(lambda match: "\n" * match[0].count("\n") if match[0][0] == "/" else match[0], source.text)
    for mechanism, position in copies.second_copies(source.path, code):
        yield Finding(mechanism.name, source.path, code.count("\n", 0, position) + 1, f"a second copy; use {mechanism.home[0]}")
    for position in copies.searches_in_errors(code):
        yield Finding("error text", source.path, code.count("\n", 0, position) + 1,
                      "decide by the code or by HasCause()")


def check_fences(source):
    if source.module is None and not source.path.startswith("samples/"):
        return
    for line, path in source.includes:
        for fence in rules.FENCES:
            if re.search(fence.include, path) and not source.path.startswith(fence.allowed):
                yield Finding("fences", source.path, line,
                              f"{path}: {fence.name} only in {', '.join(fence.allowed)}")
        if source.is_installed and re.search(rules.PUBLIC_FENCE, path):
            yield Finding("public", source.path, line,
                          f"{path} in a public header; hide it behind a private implementation")


def check_bans(source):
    code = "\n".join(line.strip() for line in source.code)  # without indentation, the search takes half the time
    for ban in rules.BANS:
        if not source.zones.intersection(ban.zones) or not re.search(ban.token, code, re.MULTILINE):
            continue
        for number, line in enumerate(source.code, 1):
            match = re.search(ban.token, line)
            if match:
                yield Finding(ban.name, source.path, number, f"\"{match.group(0).strip()}\": use {ban.instead}")


def check_merge_markers(files):
    for path, text in files.items():
        for marker in re.finditer(r"^(?:<{7}|>{7}) ", text, re.MULTILINE):
            yield Finding("placeholder", path, text.count("\n", 0, marker.start()) + 1, "finish the merge that has left this marker")


def check_placeholders(source):
    for number, line in enumerate(source.lines, 1):
        if re.search(rules.PLACEHOLDER, line):
            yield Finding("placeholder", source.path, number, "decide it now, or explain the decision in docs/internals/")
        if re.search(rules.MACHINE_PATH, line):
            yield Finding("machine path", source.path, number, "a path of one machine does not belong in the tree")


def check_comment_starts(source):
    """A word counts at the beginning of a line, and behind the end of a sentence."""
    words = "|".join(rules.COMMENT_STARTS)
    start = re.compile(rf"""(?:^[^\w"'`]*|[.!?:]["')]*\s+\(?)({words})(?=[\s,.?!:']|$)(?!::)""")
    for number, line in comment_lines(source.text):
        for match in start.finditer(line):
            yield Finding("comment start", source.path, number,
                          f"\"{match.group(1)}\": begin the sentence with its subject, such as \"A worker\" or \"No node\", "
                          "or with a verb, such as \"Returns\"")


def check_length(source):
    count = len(source.lines) - 1
    if count > rules.LINES_MAX:
        yield Finding("length", source.path, count, f"{count} lines; {rules.LINES_MAX} is the wall, split it")
    elif count > rules.LINES_WARN:
        yield Finding("length", source.path, count, f"{count} lines; most files stay under {rules.LINES_WARN}", warning=True)


def check_function_length(source):
    """Relies on clang-format: a function at column 0 or 2 ends with a brace at the column of its head."""
    not_functions = r"(?:template\s*<.*>\s*)?(?:namespace|class|struct|enum|union|extern|if|for|while|do|switch|else)\b"
    for column in (0, 2):
        head = body = None
        for number, text in enumerate(source.code, 1):
            indent = len(text) - len(text.lstrip())
            stripped = text.strip()
            if not stripped or stripped.startswith("#"):
                continue
            if indent == column and not stripped.startswith("}"):
                head, body = (None if stripped.endswith(";") else number), None
            if head and body is None and stripped.endswith("{") and indent >= column:
                body = number
            if indent == column and stripped.startswith("}") and body:
                length, declaration = number - body - 1, " ".join(source.code[head - 1:body]).strip()
                if length > rules.FUNCTION_LINES_MAX and "(" in declaration and not re.match(not_functions, declaration):
                    yield Finding("function length", source.path, head,
                                  f"{length} lines; {rules.FUNCTION_LINES_MAX} is the wall, split it")
                head = body = None


def expected_guard(path):
    inside = path.split("/include/", 1)[1] if "/include/" in path else os.path.basename(path)
    return re.sub(r"[^A-Za-z0-9]", "_", inside).upper() + "_"


def check_guard(source):
    if not source.is_header:
        return
    text = "\n".join(source.code)
    match = re.search(r"^\s*#ifndef\s+(\w+)\s*\n\s*#define\s+(\w+)\s*$", text, re.MULTILINE)
    expected = expected_guard(source.path)
    if not match or match.group(1) != match.group(2):
        yield Finding("guard", source.path, 1, f"no include guard ({expected})")
    elif source.is_public and match.group(1) != expected:
        yield Finding("guard", source.path, 1, f"guard {match.group(1)} should be {expected}")
    elif not match.group(1).endswith(expected):
        yield Finding("guard", source.path, 1, f"guard {match.group(1)} should end with {expected}")


def check_banner(source):
    if not source.is_public:
        return
    count = 0
    for line in source.lines:
        if not line.startswith("//"):
            break
        count += 1
    if count < rules.BANNER_LINES_MIN:
        yield Finding("banner", source.path, 1, "a public header opens with what it is, the problem, an example, the thread contract")


# --- rules over the whole tree --------------------------------------------------------------------------------------------


def check_folders(sources):
    """Inside a module, folders depend on each other in one direction, and a class is defined in one source."""
    for edges in folders.dependencies(sources).values():
        for folder, other in folders.cycles(edges):
            path, line = edges[folder][other]
            yield Finding("folders", path, line, f"{folder}/ depends on {other}/, which depends on {folder}/")
    for path, line, name, other in folders.spread_classes(sources):
        yield Finding("spread class", path, line, f"{name} is defined in {other}, too; split the class, not its source")


def check_examples(sources):
    """The code in the banner of a public header is a part of a program."""
    for path, line in examples.foreign(sources):
        yield Finding("example", path, line,
                      f"this code is not in {' or '.join(examples.PROGRAMS)}; let a program there compile it")


def check_dead_headers(sources):
    included = defaultdict(set)  # {last part of the path: (the file that includes it, path)}
    for source in sources:
        for _, path in source.includes:
            included[os.path.basename(path)].add((source.path, path))
    for source in sources:
        if not source.is_header:
            continue
        name = source.path.split("/include/", 1)[1] if source.is_public else source.path
        alive = any(user != source.path and (path == name or ("/" + name).endswith("/" + path)
                                             or os.path.normpath(os.path.join(os.path.dirname(user), path)) == source.path)
                    for user, path in included[os.path.basename(name)])
        if not alive:
            yield Finding("dead header", source.path, 1, "no file includes it")


def check_header_list(documents: dict[str, str], sources: list[Source]) -> Iterator[Finding]:
    """The list has each public header once, and nothing else."""
    if rules.HEADER_LIST not in documents:
        return
    listed = Counter(name for group in tomllib.loads(documents[rules.HEADER_LIST]).values() for name in group)
    present = {s.path.split("/include/", 1)[1]: s.path for s in sources if s.is_installed and "/internal/" not in s.path}
    for name, path in present.items():
        if listed[name] != 1:
            yield Finding("header list", path, 1, f"put it into exactly one group of {rules.HEADER_LIST}")
    for name in sorted(listed.keys() - present.keys()):
        yield Finding("header list", rules.HEADER_LIST, 1, f"{name} is gone, but programs may include it; leave a header at that path")


def check_guards_unique(sources):
    seen = {}
    for source in sources:
        match = re.search(r"^\s*#ifndef\s+(\w+_H_)\s*$", "\n".join(source.code), re.MULTILINE)
        if source.is_header and match:
            other = seen.setdefault(match.group(1), source.path)
            if other != source.path:
                yield Finding("guard", source.path, 1, f"guard {match.group(1)} is also that of {other}")


def check_proofs(documents, sources):
    """In the pages of PAGES_WITH_PROOF, each row of a table names tests in its last column, and they exist."""
    known = {f"{m.group(1)}.{m.group(2)}" for source in sources for m in TEST_CASE.finditer(source.text)}
    patterns = []  # of names made in a loop: samples.${NAME}
    for path, text in documents.items():
        if path.endswith("CMakeLists.txt"):
            patterns += [re.sub(r"\$\{\w+\}", r"[\\w-]+", name.replace(".", r"\.")) for name in CTEST_NAME.findall(text)]
    for path, without in rules.PAGES_WITH_PROOF.items():
        lines = documents.get(path, "").split("\n")
        for number, line in enumerate(lines, 1):
            is_row = line.startswith("|") and not set(line) <= set("|-: ")
            is_head = number < len(lines) and lines[number].startswith("|") and set(lines[number]) <= set("|-: ")
            if not is_row or is_head:
                continue
            proof = line.strip().strip("|").split("|")[-1]
            tests = re.findall(r"`([\w.-]+)`", proof)
            if not tests and not any(word in proof for word in without):
                yield Finding("proof", path, number, f"the row names no test; write \"{without[0]}\" if that is so")
            for name in tests:
                if name not in known and not any(re.fullmatch(pattern, name) for pattern in patterns):
                    yield Finding("proof", path, number, f"there is no test {name}")


def check_code_blocks(documents, sources):
    """The C++ blocks of some pages are code that compiles: whole samples, or consecutive lines of one."""
    for path, shown in rules.PAGES_WITH_CODE.items():
        page = documents.get(path, "")
        programs = [source.text for source in sources if source.path.startswith(shown.folders)]
        if shown.whole:
            known = {text[text.index("#include"):] for text in programs}
        for block in re.finditer(r"^```cpp\n(.*?)^```", page, re.DOTALL | re.MULTILINE):
            code = block.group(1)
            if shown.whole:
                found = code in known
            else:
                found = examples.is_part(code.removesuffix("\n"), programs)
            if not found:
                line = page.count("\n", 0, block.start()) + 1
                yield Finding("code block", path, line, f"this code is not in {' or '.join(shown.folders)}; copy it from there")


def check_links(files):
    """Relative links of the Markdown pages lead to a file, and to a heading if they name one."""
    for path, line, text in links.broken(files):
        yield Finding("links", path, line, text)


def check_page_lengths(documents: dict[str, str]) -> Iterator[Finding]:
    """A page of the manual has one topic."""
    for path, text in documents.items():
        if re.fullmatch(rules.MANUAL_PAGES, path) and (words := len(text.split())) > rules.PAGE_WORDS_MAX:
            yield Finding("page length", path, 1, f"{words} words, more than {rules.PAGE_WORDS_MAX}: give a topic a page of its own")


def check_names(documents, sources):
    """The names that some pages give to Quern's classes, functions and options exist."""
    api = names.Api("\n".join(source.code) for source in sources if source.is_installed and "/internal/" not in source.path)
    for path, first_column in rules.PAGES_WITH_NAMES.items():
        for line, name in names.unknown(documents.get(path, ""), first_column, api):
            yield Finding("names", path, line, f"no public header has {name}")


# --- the walk -------------------------------------------------------------------------------------------------------------


def check_tree(files, exceptions=rules.EXCEPTIONS):
    """Findings over {path: text}, after the exceptions; sorted."""
    sources = [Source(path, text) for path, text in files.items() if path.endswith((".h", ".cc"))]
    documents = {path: text for path, text in files.items() if not path.endswith((".h", ".cc"))}
    homes = {source.path.split("/include/", 1)[1]: source.path for source in sources if source.is_public}
    base = base_headers(documents)
    findings = []
    for source in sources:
        findings += check_layers(source, homes)
        findings += check_support(source, homes, base)
        for check in (check_fences, check_bans, check_placeholders, check_length, check_function_length, check_guard,
                      check_banner, check_comment_starts, check_copies):
            findings += check(source)
    for path, text in documents.items():
        if path.endswith((".cmake", "CMakeLists.txt", ".proto")):
            findings += check_placeholders(Source(path, text))
        if path.endswith(".proto"):
            findings += check_comment_starts(Source(path, text))
    findings += check_folders(sources)
    findings += check_examples(sources)
    findings += check_dead_headers(sources)
    findings += check_header_list(documents, sources)
    findings += check_guards_unique(sources)
    findings += check_proofs(documents, sources)
    findings += check_code_blocks(documents, sources)
    findings += check_links(files)
    findings += check_page_lengths(documents)
    findings += check_merge_markers(files)
    findings += check_names(documents, sources)
    return sorted(excuse(findings, exceptions), key=lambda f: (f.warning, f.path, f.line))


def excuse(findings, exceptions):
    def covers(exception, finding):
        same_place = finding.path == exception.path or (exception.path.endswith("/") and finding.path.startswith(exception.path))
        return finding.rule == exception.rule and same_place

    kept = [finding for finding in findings if not any(covers(e, finding) for e in exceptions)]
    for exception in exceptions:
        if not exception.reason:
            kept.append(Finding("exceptions", "tools/lint/rules.py", 1, f"{exception.path} has no reason"))
        if not any(covers(exception, finding) for finding in findings):
            kept.append(Finding("exceptions", "tools/lint/rules.py", 1,
                                f"the exception \"{exception.rule}\" for {exception.path} excuses nothing; delete it"))
    return kept


def tracked_files():
    """Paths that git tracks; without git (a release archive), every file outside build/."""
    try:
        listed = subprocess.run(["git", "-c", "safe.directory=*", "-C", ROOT, "ls-files", "-z"], check=True,
                                capture_output=True).stdout.decode().split("\0")
        paths = [path for path in listed if path]
    except (OSError, subprocess.CalledProcessError):
        paths = []
        for folder, inside, file_names in os.walk(ROOT):
            inside[:] = [name for name in inside if name not in ("build", ".git")]
            paths += [os.path.relpath(os.path.join(folder, name), ROOT) for name in file_names]
    return sorted(path for path in paths if os.path.isfile(os.path.join(ROOT, path)))


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8", errors="replace") as file:
        return file.read()


def main():
    wanted = (".h", ".cc", ".md", ".cmake", "CMakeLists.txt", ".proto", rules.HEADER_LIST)
    files = {path: read(path) if path.endswith(wanted) else "" for path in tracked_files()}
    findings = check_tree(files)
    for finding in findings:
        print(finding)
    errors = sum(not finding.warning for finding in findings)
    print(f"tidy: {len(files)} files, {errors} errors, {len(findings) - errors} warnings")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
