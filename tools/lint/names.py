"""Looks up the C++ names that the tables of a page give, such as `System::Spawn`, in the public headers."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator

# Relies on clang-format: a class ends with a brace in the column of its head.
CLASS = re.compile(r"^(?=( *)(?:class|struct|enum class) (?:\[\[\w+\]\] )?(\w+)([^;{]*)\{([^\n]*\};|.*?^\1\};))", re.DOTALL | re.MULTILINE)
NAME = re.compile(r"`((?:\w+::)+\w+|k?[A-Z][a-z]\w*)(?:[<({][^`]*)?`")
HOOKS = {"OnStart", "OnStop"}  # an actor may define them; no base class declares them
FOREIGN = ("std::", "absl::")


class Api:
    """The words in the code of the public headers, as a whole and by class."""

    def __init__(self, headers: Iterable[str]) -> None:
        self.words = set(HOOKS)
        self.members: dict[str, set[str]] = defaultdict(set)
        self.bases: dict[str, set[str]] = defaultdict(set)
        for code in headers:
            self.words.update(re.findall(r"\w+", code))
            for _, name, head, body in CLASS.findall(code):
                self.members[name].update(re.findall(r"\w+", body))
                self.bases[name].update(re.findall(r"(\w+)(?:<.*?>)?\s*(?:,|$)", head.strip(), re.DOTALL))

    def has(self, name: str) -> bool:
        parts = name.split("::")
        if not self.words.issuperset(parts):
            return False
        if len(parts) == 1 or parts[-2] not in self.members:
            return True
        return any(parts[-1] in self.members.get(owner, ()) for owner in (parts[-2], *self.bases[parts[-2]]))


def unknown(page: str, first_column: int, api: Api) -> Iterator[tuple[int, str]]:
    """Yields the line and the text of each name that the API lacks. Columns before `first_column` have the names of others."""
    for number, line in enumerate(page.split("\n"), 1):
        if line.startswith("|"):
            for name in NAME.findall(" ".join(line.split("|")[1 + first_column:])):
                if not name.startswith(FOREIGN) and not api.has(name):
                    yield number, name
