"""Tests how the build finds and embeds Chart.js, in a project that compiles nothing. The variable CMAKE may name cmake."""

import os
import pathlib
import subprocess
import tempfile
import unittest

ADMIN = pathlib.Path(__file__).resolve().parents[3] / "service/admin"
PROJECT = f"""
cmake_minimum_required(VERSION 4.4)
project(charts NONE)
include("{ADMIN}/chart_library.cmake")
quern_find_chart_library(library "${{PROJECT_SOURCE_DIR}}/package/chart.min.js")
add_custom_command(OUTPUT files.cc DEPENDS ${{library}} VERBATIM
  COMMAND ${{CMAKE_COMMAND}} -Doutput=files.cc "-Dchart_library=${{library}}" -P "{ADMIN}/embed.cmake")
add_custom_target(files ALL DEPENDS files.cc)
"""


def umd(version: str) -> str:
    return f"/*! Chart.js v{version} */ define.amd; '\\\"é'"


class ChartLibraryTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write("CMakeLists.txt", PROJECT)

    def write(self, name: str, text: str) -> pathlib.Path:
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(text.encode())
        os.utime(path, (1e9, 1e9))  # the files of a package are older than the build
        return path

    def cmake(self, *arguments: str, status: int = 0) -> str:
        done = subprocess.run([os.environ.get("CMAKE", "cmake"), *arguments], cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def configure(self, *options: str, status: int = 0) -> str:
        return self.cmake("-S.", "-Bbuild", "-GNinja", *options, status=status)

    def embedded(self) -> str:
        self.cmake("--build", "build")
        literal = (self.folder / "build/files.cc").read_text().split('"/lib/chart.js", "')[1].split('"')[0]
        return bytes.fromhex(literal.replace("\\x", "")).decode()

    def test_a_build_notices_that_the_package_comes_and_goes(self) -> None:
        self.assertIn("install libjs-chart.js", self.configure())
        self.assertEqual(self.embedded(), "")

        packaged = self.write("package/chart.min.js", umd("3.9.1"))
        self.assertEqual(self.embedded(), umd("3.9.1"))

        packaged.unlink()
        self.assertEqual(self.embedded(), "")

    def test_the_variable_overrides_the_package(self) -> None:
        self.write("package/chart.min.js", umd("3.9.1"))
        self.write("my files/chart.umd.js", umd("4.4.0"))

        self.configure("-DQUERN_CHART_JS=my files/chart.umd.js")
        self.assertEqual(self.embedded(), umd("4.4.0"))

        self.configure("-DQUERN_CHART_JS=OFF")
        self.assertEqual(self.embedded(), "")

    def test_a_package_of_another_version_is_left_out(self) -> None:
        self.write("package/chart.min.js", umd("2.9.4"))

        self.assertIn("no charts", self.configure())
        self.assertEqual(self.embedded(), "")

    def test_a_variable_that_names_no_usable_file_fails(self) -> None:
        module = self.write("module.js", "/*! Chart.js v4.4.0 */ import './chunks/helpers.js';")
        for path in (self.write("old.js", umd("2.9.4")), module, self.folder / "absent.js", self.folder):
            with self.subTest(path.name):
                self.assertIn("QUERN_CHART_JS must name", self.configure(f"-DQUERN_CHART_JS={path}", status=1))


if __name__ == "__main__":
    unittest.main()
