"""The two checks of what a unity build can hide."""

import json
import pathlib
import tempfile
import unittest

import alone
import units


def source(namespace, inside):
    return f"namespace {namespace} {{\nnamespace {{\n{inside}\n}}  // namespace\n}}  // namespace {namespace}\n"


class ClashesTest(unittest.TestCase):
    def test_two_functions_that_would_overload_clash(self):
        sources = {"a.cc": source("quern", "int Size(int n) {\n}"), "b.cc": source("quern", "int Size(long n) {\n}")}
        self.assertEqual(units.clashes(sources), {"quern::Size": ["a.cc", "b.cc"]})

    def test_namespaces_keep_names_apart(self):
        sources = {"a.cc": source("quern::a", "struct Ping {};"), "b.cc": source("quern::b", "struct Ping {};")}
        self.assertEqual(units.clashes(sources), {})

    def test_aliases_members_and_texts_do_not_clash(self):
        text = 'using Id = int;\nvoid X::Run() {\n}\nconstexpr char kX[] = R"(\nUsage: quern\n)";'
        self.assertEqual(units.clashes({"a.cc": source("quern", text), "b.cc": source("quern", text.replace("X", "Y"))}), {})

    def test_two_files_of_a_program_must_not_define_one_type(self):
        shared = "namespace bank {\nstruct Pay {};\nstruct Later;\n}  // namespace bank\n"
        sources = {"a.cc": shared, "b.cc": shared, "c.cc": source("bank", "struct Pay {};")}
        self.assertEqual(units.clashes(sources, units.shared_types), {"bank::Pay": ["a.cc", "b.cc"]})


class AloneTest(unittest.TestCase):
    def check(self, text):
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder, "a.cc")
            path.write_text(text)
            entry = {"file": str(path), "directory": folder, "command": "c++ -o a.o -c a.cc"}
            pathlib.Path(folder, "compile_commands.json").write_text(json.dumps([entry]))
            return alone.main(["--build", folder, str(path)])

    def test_a_missing_include_is_found(self):
        self.assertEqual(self.check("#include <cstdint>\nstd::int8_t small;\n"), 0)
        self.assertEqual(self.check("std::int8_t small;\n"), 1)


if __name__ == "__main__":
    unittest.main()
