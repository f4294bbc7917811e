"""Configures the checkout with libraries that are hidden or too old."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
SMALL = ["-DQUERN_INSTALL=OFF", *(f"-DQUERN_BUILD_{part}=OFF" for part in ("TESTS", "BENCH", "SAMPLES", "NATS", "SQLITE"))]


class ConfigurationTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def configure(self, *options: str, code: int, source: Path = ROOT) -> str:
        """Returns what CMake has said, on one line."""
        command = [os.environ.get("CMAKE", "cmake"), "-S", str(source), "-B", str(self.folder / "build"), *SMALL, *options]
        ended = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(ended.returncode, code, ended.stderr)
        return " ".join((ended.stdout + ended.stderr).split())

    def test_a_version_that_is_too_old_is_refused_in_one_sentence(self) -> None:
        # In the reverse order of the search, because the folder remembers each.
        for package, text, sentence in (
                ("Protobuf", "set(Protobuf_VERSION 3.12.4)\nadd_executable(protobuf::protoc IMPORTED)", "protobuf 3.21 or later, but found 3.12.4"),
                ("absl", "set(absl_VERSION 20210324)", "abseil 20220623 or later, but found 20210324"),
                ("Boost", "set(Boost_VERSION_STRING 1.74.0)", "Boost 1.81 or later, but found 1.74.0")):
            (self.folder / f"{package}Config.cmake").write_text(text + "\n")

            said = self.configure(f"-D{package}_DIR={self.folder}", code=1)

            self.assertIn(f"Quern needs {sentence}", said)
            self.assertEqual(said.count("CMake Error"), 1)

    def test_a_part_is_left_out_only_if_optional_and_only_while_its_library_is_missing(self) -> None:
        remoting = self.folder / "build/remoting"

        self.assertIn("-DQUERN_BUILD_CLUSTER=OFF", self.configure("-DCMAKE_DISABLE_FIND_PACKAGE_Protobuf=ON", code=1))
        self.assertIn("without a cluster", self.configure("-DQUERN_OPTIONAL_PARTS=CLUSTER;TLS;ETCD;TOML;ZSTD;BROTLI;GZIP;TOOLS", code=0))
        self.assertFalse(remoting.exists())
        self.configure("-DCMAKE_DISABLE_FIND_PACKAGE_Protobuf=OFF", code=0)
        self.assertTrue(remoting.exists())

    def test_the_path_of_the_checkout_may_contain_spaces_and_plus_signs(self) -> None:
        source = self.folder / "my c++ projects"
        source.symlink_to(ROOT)

        self.configure("-DQUERN_BUILD_CLUSTER=OFF", code=0, source=source)


if __name__ == "__main__":
    unittest.main()
