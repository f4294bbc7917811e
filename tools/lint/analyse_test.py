"""How sources are put together for clang-tidy, and what comes of units that do not compile."""

import pathlib
import tempfile
import textwrap
import unittest

import analyse

COMMAND = ("/usr/bin/c++ -DKIT=1 -I/a -isystem /b -O2 -Wall -std=c++23 -include /pch.hxx -o x.o -c {path}")


def source(path: str, text: str = "", command: str = COMMAND) -> analyse.Source:
    return analyse.read_command(path, command.format(path=path), text)


class UnitsTest(unittest.TestCase):
    def test_a_command_is_taken_apart(self):
        read = source("a.cc")
        self.assertEqual(read.alike, ("-DKIT=1", "-std=c++23"))
        self.assertEqual(read.folders, ("-I/a", "-isystem", "/b"))
        self.assertEqual(read.header, "/pch.hxx")

    def test_names_are_those_of_anonymous_namespaces(self):
        text = textwrap.dedent("""\
            using Outside = int;
            namespace {

            using ::testing::HasSubstr;
            using namespace std::chrono_literals;
            using Names = std::vector<std::string>;
            constexpr int kMax = 3;
            class Counter final : public Actor {
              int inside;
            };
            std::string Print(const Names& names) {
            }
            TEST(CounterTest, Counts) {
            }

            }  // namespace
            int Later() {
            """)
        self.assertEqual(analyse.local_names(text), {"Names", "kMax", "Counter", "Print"})

    def test_sources_share_a_unit_unless_they_define_the_same_or_are_compiled_otherwise(self):
        ping = "namespace {\nstruct Ping {\n};\n}  // namespace\n"
        sources = [source("a.cc", ping), source("b.cc"), source("c.cc", ping),
                   source("d.cc", command=COMMAND.replace("KIT=1", "KIT=2"))]
        self.assertEqual([[one.path for one in unit.sources] for unit in analyse.make_units(sources)],
                         [["a.cc", "b.cc"], ["c.cc"], ["d.cc"]])


class AnalysisTest(unittest.TestCase):
    # Takes a unit of more than one source for one that does not compile.
    FAKE = """\
        #!/usr/bin/env python3
        import re, sys
        unit = next(word for word in sys.argv if word.endswith(".cc"))
        sources = re.findall(r'"(.*\\.cc)"', open(unit).read())
        if len(sources) > 1:
            print(f"{sources[0]}:1:1: error: redefinition of 'Ping' [clang-diagnostic-error]")
        elif sources[0].endswith("b.cc"):
            print(f"{sources[0]}:7:3: error: 'x' used after it was moved [bugprone-use-after-move,-warnings-as-errors]")
        elif sources[0].endswith("d.cc"):
            sys.exit("crashed")
        """

    def check(self, *paths: str) -> set[str]:
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            fake = folder / "clang-tidy"
            fake.write_text(textwrap.dedent(self.FAKE))
            fake.chmod(0o755)
            return analyse.Analysis(str(fake), folder).check([source(path) for path in paths])

    def test_a_unit_that_does_not_compile_is_split_until_the_findings_are_left(self):
        self.assertEqual(self.check("a.cc", "b.cc", "c.cc"),
                         {"b.cc:7:3: error: 'x' used after it was moved [bugprone-use-after-move,-warnings-as-errors]"})

    def test_a_crash_is_a_finding(self):
        self.assertEqual(self.check("d.cc"), {"d.cc:1:1: error: clang-tidy failed: crashed"})


if __name__ == "__main__":
    unittest.main()
