"""The files of the checkout, as the tools of the documentation see them."""

import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

Files = dict[str, str]  # the text by the path from the root


class DocsError(Exception):
    """A mistake in the tree. The text says where it is and what to change."""


def paths() -> list[str]:
    """Returns the files that git tracks or would add; without git (a release archive), every file outside build/."""
    command = ["git", "-c", "safe.directory=*", "-C", str(ROOT), "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    try:
        found = subprocess.run(command, check=True, capture_output=True, text=True).stdout.split("\0")
    except (OSError, subprocess.CalledProcessError):
        tops = [top for top in ROOT.iterdir() if top.name not in ("build", ".git")]
        found = [str(path.relative_to(ROOT)) for top in tops for path in (top, *top.rglob("*"))]
    return sorted({path for path in found if (ROOT / path).is_file()})


def read(pattern: str) -> Files:
    """Returns the files whose path matches a regular expression."""
    return {path: (ROOT / path).read_text(encoding="utf-8") for path in paths() if re.search(pattern, path)}


def is_public_header(path: str) -> bool:
    """Returns true for a header that programs may include."""
    return path.endswith(".h") and "/include/quern/" in path and "/internal/" not in path and not path.startswith(("bench/", "runtime/support/"))


def include_name(path: str) -> str:
    """Returns "quern/runtime/ref.h" for "runtime/include/quern/runtime/ref.h"."""
    return path.split("/include/", 1)[-1]
