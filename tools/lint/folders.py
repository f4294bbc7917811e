"""The structure inside a module: its folders depend on each other in one direction, and a class is defined in one source.

A folder depends on another if it includes a header from there, or declares a class that is defined there: without the second,
a forward declaration would hide a cycle.
"""

import re
from collections import defaultdict

INCLUDE = re.compile(r'^[ \t]*#\s*include\s*"(\w+)/[\w/]+\.h"', re.MULTILINE)
DECLARATION = re.compile(r"^[ \t]*(?:class|struct) (\w+);", re.MULTILINE)
DEFINITION = re.compile(r"^[ \t]*(?:class|struct) (?:\[\[\w+\]\] |alignas\([^)]*\) )?(\w+)(?: final)?(?: : [^;{]*)?\s*\{", re.MULTILINE)
# "Time Worker::ReadClock() {" at the beginning of a line: the class. A nested class may have a source of its own.
MEMBER = re.compile(r"^(?=\S)(?:[\w:<>,&*\[\] ]+[ &*])?((?:[A-Z]\w*::)*[A-Z]\w*)::~?\w+\(", re.MULTILINE)


def home(path):
    """("runtime", "actor") for runtime/src/actor/context.cc; nothing for a file that is in no such folder."""
    match = re.match(r"^(?:(?:runtime|remoting|cluster|service)/(?!testing/))?(\w+)/src/(\w+)/", path)
    return match.groups() if match else None


def dependencies(sources):
    """{module: {folder: {other folder: (path, line) of the first place}}}"""
    defined = defaultdict(set)
    for source in sources:
        if source.is_header and home(source.path):
            for name in DEFINITION.findall("\n".join(source.code)):
                defined[(home(source.path)[0], name)].add(home(source.path)[1])
    found = defaultdict(lambda: defaultdict(dict))
    for source in sources:
        if not home(source.path):
            continue
        module, folder = home(source.path)
        code = "\n".join(source.code)
        places = [(m.start(), m.group(1)) for m in INCLUDE.finditer(source.text)]
        for match in DECLARATION.finditer(code):
            where = defined[(module, match.group(1))]
            if len(where) == 1:
                places.append((match.start(1), next(iter(where))))
        for position, other in places:
            if other != folder:
                text = source.text if position < len(source.text) else code
                found[module][folder].setdefault(other, (source.path, text.count("\n", 0, position) + 1))
    return found


def cycles(edges):
    """Yields (folder, other) for each dependency that closes a circle."""
    def reaches(start, goal):
        seen, open_ = set(), [start]
        while open_:
            folder = open_.pop()
            if folder == goal:
                return True
            if folder not in seen:
                seen.add(folder)
                open_ += edges.get(folder, {})
        return False

    for folder in sorted(edges):
        for other in sorted(edges[folder]):
            if reaches(other, folder):
                yield folder, other


def spread_classes(sources):
    """Yields (path, line, class, other path) for each source that defines members of a class of another source."""
    first = {}
    for source in sources:
        if source.is_header or source.module is None:
            continue
        for match in MEMBER.finditer("\n".join(source.code)):
            name = match.group(1)
            other = first.setdefault((source.module, name), source.path)
            if other != source.path:
                first[(source.module, name)] = source.path  # one finding per source
                yield source.path, "\n".join(source.code).count("\n", 0, match.start()) + 1, name, other
