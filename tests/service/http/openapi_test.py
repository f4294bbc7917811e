"""Lets schemathesis call a real node as its OpenAPI file describes and as that file forbids, and compiles a typed client."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

from nodes import NodeTest


def schemathesis():
    """Installs it once per build folder and release of Python."""
    folder = pathlib.Path(os.environ["SCHEMATHESIS_VENV"])
    wanted, installed = pathlib.Path(__file__).with_name("requirements.txt"), folder / "requirements.txt"
    stamp = f"# {sys.version}\n{wanted.read_text()}"
    if not installed.exists() or installed.read_text() != stamp:
        subprocess.run([sys.executable, "-m", "venv", "--clear", folder], check=True)
        subprocess.run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "-r", wanted], check=True)
        installed.write_text(stamp)
    return folder / "bin/schemathesis"


class OpenApiTest(NodeTest):
    def test_schemathesis_finds_nothing(self):
        (self.folder / "tokens").write_text("a-token-0123456789\n")
        node = self.start(http_token_file=self.folder / "tokens").serving()
        described = json.loads(node.fetch("/openapi.json", headers={"Authorization": "Bearer a-token-0123456789"})[1])
        self.assertEqual((len(described["paths"]), described["info"]["title"]), (28, f"http-test-{os.getpid()}"))
        command = [schemathesis(), "run", f"http://{node.address}/openapi.json?exact", "--header", "Authorization: Bearer a-token-0123456789", "--no-color",
                   "--max-examples", os.environ.get("EXAMPLES", "10"), "--seed", os.environ.get("SEED", "1")]
        # The file cannot describe which bodies and cookies a function accepts. The other handlers fail, crash or wait on purpose, or take any size.
        functions = "^POST /(login|logout|lists/.key./todos)$"
        subprocess.run([*command, "--checks", "all", "--exclude-name-regex", f"{functions}|/(Crash|Fail|Throw|Hold|Flood)$|/load/"], check=True, cwd=self.folder)
        subprocess.run([*command, "--checks", "not_a_server_error", "--include-name-regex", functions], check=True, cwd=self.folder)

    def test_a_duration_is_described_as_far_as_its_field_holds_it(self):
        node = self.start().serving()
        pattern = json.loads(node.fetch("/openapi.json?exact")[1])["components"]["schemas"]["Echo"]["properties"]["span"]["pattern"]
        held = ["0", "-1.5s", "9223372035.999999999s", "9223372036.854775807s", "-9223372036.854775808s", "315576000000s"]
        too_long = ["9223372036.854775808s", "-42073166310s", "315575999999s", "315576000001s"]

        for span in held + too_long:
            outcome = (bool(re.match(pattern, span)), node.call("probe/a/Echo", {"span": span})[0])
            self.assertEqual(outcome, (True, 200) if span in held else (False, 400), span)

    @unittest.skipUnless(shutil.which("npm"), "needs Node and npm")
    def test_a_typed_client_compiles_and_its_mistakes_do_not(self):
        here, folder = pathlib.Path(__file__).with_name("typescript"), pathlib.Path(os.environ["SCHEMATHESIS_VENV"]).with_name("typescript")
        shutil.copytree(here, folder, dirs_exist_ok=True)
        subprocess.run(["npm", "ci", "--include=dev", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"], check=True, cwd=folder)
        (folder / "openapi.json").write_bytes(self.start().serving().fetch("/openapi.json")[1])

        subprocess.run(["node_modules/.bin/openapi-typescript", "openapi.json", "-o", "api.d.ts"], check=True, cwd=folder)
        subprocess.run(["node_modules/.bin/tsc", "--strict", "--noEmit", "--module", "nodenext", "--target", "es2022", "client.ts"], check=True, cwd=folder)


if __name__ == "__main__":
    unittest.main()
