"""Lets schemathesis call a real node as its OpenAPI file describes, and as that file forbids."""

import json
import os
import pathlib
import subprocess
import sys
import unittest

from nodes import NodeTest


def schemathesis():
    """Installs it once per build folder."""
    folder = pathlib.Path(os.environ["SCHEMATHESIS_VENV"])
    wanted, installed = pathlib.Path(__file__).with_name("requirements.txt"), folder / "requirements.txt"
    if not installed.exists() or installed.read_text() != wanted.read_text():
        subprocess.run([sys.executable, "-m", "venv", folder], check=True)
        subprocess.run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "-r", wanted], check=True)
        installed.write_text(wanted.read_text())
    return folder / "bin/schemathesis"


class OpenApiTest(NodeTest):
    def test_schemathesis_finds_nothing(self):
        (self.folder / "tokens").write_text("a-token-0123456789\n")
        node = self.start(http_token_file=self.folder / "tokens").serving()
        described = json.loads(node.fetch("/openapi.json", headers={"Authorization": "Bearer a-token-0123456789"})[1])
        self.assertEqual(len(described["paths"]), 12)
        # These handlers fail, crash or wait on purpose.
        command = [schemathesis(), "run", f"http://{node.address}/openapi.json", "--header", "Authorization: Bearer a-token-0123456789",
                   "--checks", "all", "--exclude-path-regex", "/(Crash|Fail|Throw|Hold|Flood)$", "--no-color",
                   "--max-examples", os.environ.get("EXAMPLES", "20"), "--seed", os.environ.get("SEED", "1")]
        subprocess.run(command, check=True, cwd=self.folder)


if __name__ == "__main__":
    unittest.main()
