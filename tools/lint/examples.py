"""The examples in the banners of public headers are code that compiles.

An example is a block of lines that are indented by three spaces or more, and that ends, comments aside, with a semicolon or a
brace. Drawings, tables and commands end otherwise.
"""

import re
import textwrap

CODE_LINE = re.compile(r"//( {3,}\S.*)")
COMMENT = re.compile(r"(?:^|\s)\s*//.*", re.MULTILINE)  # not the slashes of a URL
PROGRAMS = ("tests/examples/", "samples/")


def examples(lines):
    """Yields (line number, code) of each example in the comment at the beginning of a header."""
    block = []
    for number, line in enumerate(lines, 1):
        code = CODE_LINE.fullmatch(line)
        if code:
            block.append(code.group(1))
            continue
        text = "\n".join(block)
        if COMMENT.sub("", text).rstrip().endswith((";", "{", "}")):
            yield number - len(block), textwrap.dedent(text)
        block = []
        if not line.startswith("//"):
            return


def is_part(code, programs):
    """Whether the lines of `code` follow one another in a program, where they may all be indented."""
    return any(f"\n{textwrap.indent(code, ' ' * indent)}\n" in text for text in programs for indent in (0, 2, 4, 6))


def foreign(sources):
    """Yields (path, line number) of each example that is in no program."""
    programs = [source.text for source in sources if source.path.startswith(PROGRAMS)]
    for source in sources:
        if source.is_installed:
            for line, code in examples(source.lines):
                if not is_part(code, programs):
                    yield source.path, line
