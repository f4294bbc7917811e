"""The tools of the documentation, on small inputs. `./dev docs` runs them on the tree, with Doxygen and Sphinx."""

import re
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tools/docs"))

import api  # noqa: E402
import comments  # noqa: E402
import constants  # noqa: E402
import errors_page  # noqa: E402
import header_filter  # noqa: E402
import limits_page  # noqa: E402
import pages  # noqa: E402
import reference  # noqa: E402
import site_check  # noqa: E402
import tree  # noqa: E402

GATE = "runtime/include/quern/runtime/gate.h"


def filtered(body: str) -> str:
    text = f"// A Gate counts passes. Thread-safe.\n\nnamespace quern {{\n\n{body}\n}}  // namespace quern\n"
    return header_filter.convert(GATE, text, header_filter.internal_classes({GATE: text}))


class CommentsTest(unittest.TestCase):
    def test_failure_codes_become_a_table_with_their_continued_lines(self) -> None:
        parts = comments.markup(["Enters.", "  UNAVAILABLE  Close() has", "               begun.", "  CANCELLED    It stops."])

        self.assertEqual(parts[1].split("\n")[1:-1], ["<tr><th>Code</th><th>Cause</th></tr>",
                                                      "<tr><td><code>UNAVAILABLE</code></td><td>Close() has begun.</td></tr>",
                                                      "<tr><td><code>CANCELLED</code></td><td>It stops.</td></tr>"])

    def test_an_example_keeps_its_empty_lines_and_ends_before_a_table(self) -> None:
        parts = comments.markup(["Use:", "", "  Gate<int> gate;  // open", "", "  gate.Close();", "", "  ABORTED  It lost."])

        self.assertEqual(parts[1], "\\code{.cpp}\nGate<int> gate;  // open\n\ngate.Close();\n\\endcode")
        self.assertIn("ABORTED", parts[2])

    def test_a_picture_stays_as_it_is(self) -> None:
        self.assertEqual(comments.markup(["  client -> gate"]), ["\\verbatim\nclient -> gate\n\\endverbatim"])

    def test_the_items_of_a_list_continue_in_indented_lines(self) -> None:
        self.assertEqual(comments.markup(["- One", "  more.", "- Two."]), ["<ul>\n<li>One more.</li>\n<li>Two.</li>\n</ul>"])

    def test_prose_has_no_commands(self) -> None:
        self.assertEqual(comments.escape("`Ref<A>` #1 @x --all"), "<code>Ref\\<A\\></code> \\#1 \\@x \\--all")


class HeaderFilterTest(unittest.TestCase):
    def test_the_banner_describes_the_file_and_its_class(self) -> None:
        text = filtered("class Gate {\n};\n")

        self.assertTrue(text.startswith("/// \\file\n///\n/// \\brief A Gate counts passes.\n"))
        self.assertIn("/// Thread-safe.\nclass Gate {", text)

    def test_a_trailing_comment_describes_its_own_line(self) -> None:
        text = filtered("enum class Way {\n  kIn,  // into\n        // the gate\n  kOut,\n};\n")

        self.assertIn("/// \\brief into the gate\n  kIn,\n  kOut,\n", text)

    def test_a_comment_covers_overloads_and_functions_that_it_names(self) -> None:
        text = filtered("// Opens until Shut().\nvoid Open();\nvoid Open(int n);\nvoid Shut();\nvoid Paint();\n")

        self.assertEqual(text.count("Opens until"), 3)
        self.assertIn("void Shut();\nvoid Paint();", text)

    def test_what_users_do_not_need_is_left_out(self) -> None:
        text = filtered("namespace internal {\nvoid Hidden();\n}  // namespace internal\n\nstruct Gate {\n"
                        "  // For the runtime itself.\n  void Hidden();\n\n  void Shown();\n"
                        "  internal::hidden_mistake Shown(int) = delete;\n\n private:\n  int hidden_;\n};\n")

        self.assertIn("void Shown();", text)
        self.assertNotIn("hidden", text.lower())

    def test_members_of_an_internal_base_are_shown_in_the_derived_class(self) -> None:
        text = filtered("namespace internal {\nclass Calls {\n public:\n  // Ticks.\n  void Every();\n};\n}  // namespace internal\n\n"
                        "class Gate : public Door, public internal::Calls<Gate, int> {\n};\n")

        self.assertRegex(text, r"(?s)class Gate : public Door \{.*Ticks\.\n  void Every\(\);\n\};")
        self.assertNotIn("Calls", text)

    def test_a_brace_in_a_literal_or_a_body_opens_no_scope(self) -> None:
        text = filtered('inline auto Brace() {\n  struct Local {\n    int x;\n  };\n  return "{ // x";\n}\n// Next.\nvoid Next();\n')

        self.assertIn('return "{ // x";\n}\n/// \\brief Next.\nvoid Next();', text)


class LimitsTest(unittest.TestCase):
    def test_values_are_readable(self) -> None:
        known: dict[str, int] = {}
        for code, text in (("size_t kBytesMax = 16u << 20", "16 MiB"), ("size_t kFrameBytes = kBytesMax + (64u << 10)", "16,448 KiB"),
                           ("size_t kNameBytes = 255", "255 bytes"), ("size_t kJobs = size_t{1} << 20", "1,048,576"),
                           ("int kMax = 100'000", "100,000"), ("Duration kWait = std::chrono::seconds(5)", "5 s"),
                           ("Duration kWait = std::chrono::milliseconds(1500)", "1,500 ms"), ("int64_t kPingMs = 2000", "2 s"),
                           ("Duration kLease = std::chrono::hours(24 * 365)", "1 year"), ("std::chrono::seconds kWait{3}", "3 s"),
                           ("Duration kIdle = Duration::max()", "never"), ("Round kRound{.tries = 4, .wins = 2}", "tries: 4, wins: 2")):
            self.assertEqual(constants.readable(f"inline constexpr {code};", known), text, code)

    def test_a_row_has_the_comment_and_the_option(self) -> None:
        files = {"runtime/include/quern/runtime/limits.h": "// Bounds.\n\ninline constexpr int kPasses = 8;  // at once\n",
                 GATE: "struct GateOptions {\n  int passes = kPasses;\n};\n"}

        self.assertIn("| `kPasses` | 8 | at once; default of `GateOptions::passes` |", limits_page.make(files))

    def test_a_value_that_cannot_be_computed_is_an_error_with_its_line(self) -> None:
        with self.assertRaisesRegex(tree.DocsError, "remoting/gossip/src/a_limits.h:3: cannot compute sizeof"):
            limits_page.make({"remoting/gossip/src/a_limits.h": "// Bounds.\n\ninline constexpr int kA = sizeof(A);\n"})


class ReferenceTest(unittest.TestCase):
    def setUp(self) -> None:
        self.files = tree.read(reference.SOURCES)
        self.files |= reference.stale(self.files)

    def change(self, path: str, old: str, new: str) -> None:
        self.assertIn(old, self.files[path])
        self.files[path] = self.files[path].replace(old, new, 1)

    def test_a_changed_limit_makes_its_page_stale(self) -> None:
        self.change("runtime/include/quern/runtime/limits.h", "kHeadersMax = ", "kHeadersMax = 1 + ")

        self.assertEqual(list(reference.stale(self.files)), ["docs/reference/limits.md"])

    def test_the_page_of_constants_is_made_only_for_the_site(self) -> None:
        made = reference.site_pages(self.files)

        self.assertIn("| `kHeadersMax` |", made["docs/reference/constants.md"])
        self.assertFalse(made.keys() & tree.paths())

    def test_a_selected_limit_that_is_gone_is_an_error(self) -> None:
        self.change("runtime/include/quern/runtime/limits.h", "kHeadersMax = ", "kFieldsMax = ")

        with self.assertRaisesRegex(tree.DocsError, "quern/runtime/limits.h has no kHeadersMax"):
            limits_page.make_selection(self.files)

    def test_a_new_reason_needs_advice(self) -> None:
        self.change(errors_page.STATUS, "  kNone,\n", "  kNone,\n  kTooHot,  // UNAVAILABLE\n")

        with self.assertRaisesRegex(tree.DocsError, r"kTooHot has no advice; add \[reason.kTooHot\]"):
            errors_page.make(self.files)

    def test_a_code_that_any_public_header_lists_needs_advice(self) -> None:
        self.files[GATE] = "// Enters.\n//   TOO_HOT  It is.\n"

        with self.assertRaisesRegex(tree.DocsError, "TOO_HOT has no advice"):
            errors_page.make(self.files)

    def test_advice_for_a_reason_that_is_gone_is_an_error(self) -> None:
        self.change(errors_page.STATUS, "  kMoved, ", "  // ")

        with self.assertRaisesRegex(tree.DocsError, r"delete \[reason.kMoved\]"):
            errors_page.make(self.files)


class PagesTest(unittest.TestCase):
    @staticmethod
    def prepare(files: tree.Files) -> tree.Files:
        return pages.Pages(sorted(files), files.__getitem__, {"quern/runtime/gate.h": "gate_8h.html"}).prepare()

    def test_links_lead_to_the_reference_and_to_pages_that_show_sources(self) -> None:
        texts = self.prepare({"README.md": f"[a]({GATE}) [b](samples/a.cc) `[&](int)`\n", GATE: "", "samples/a.cc": "int a;\n"})

        self.assertEqual(texts["README.md"], "[a](api/gate_8h.html){.external} [b](samples/a.cc.md) `[&](int)`\n")
        self.assertIn("cpp\nint a;\n", texts["samples/a.cc.md"])

    def test_chapters_stand_in_the_order_of_their_links(self) -> None:
        texts = self.prepare({"README.md": "", "docs/guide/README.md": "[z](z.md) [a](a.md)\n", "docs/guide/a.md": "",
                              "docs/guide/b.md": "", "docs/guide/z.md": ""})

        self.assertIn("/docs/guide/z\n/docs/guide/a\n/docs/guide/b\n", texts["docs/guide/README.md"])

    def test_a_new_manual_is_in_the_navigation(self) -> None:
        texts = self.prepare(dict.fromkeys(("README.md", "docs/use/new.md", "docs/use/a/README.md", "docs/use/a/b.md"), ""))

        self.assertIn(":caption: Use\n\n/docs/use/new\n/docs/use/a/README\n```", texts["README.md"])
        self.assertIn("/docs/use/a/b\n", texts["docs/use/a/README.md"])

    def test_a_diagram_stays_a_picture(self) -> None:
        page = "![A call](docs/images/call.svg)\n"

        self.assertEqual(self.prepare({"README.md": page, "docs/images/call.svg": "<svg/>"}), {"README.md": page})


class SiteCheckTest(unittest.TestCase):
    def problems(self, page: str, style: str = "") -> list[str]:
        with tempfile.TemporaryDirectory() as folder:
            for name, text in {"a.html": page, "b.html": '<p id="here">', "s.css": style}.items():
                Path(folder, name).write_text(text)
            return site_check.problems(Path(folder))

    def test_links_within_the_folder_and_to_other_sites_pass(self) -> None:
        page = '<a href="b.html#here"></a><a href="https://example.org"></a><link href="s.css?v=1">'

        self.assertEqual(self.problems(page, "a { background: url('data:image/svg+xml,<svg/>') }"), [])

    def test_a_missing_file_or_anchor_is_found(self) -> None:
        self.assertEqual(self.problems('<a href="../b.html"></a><a href="b.html#there"></a>'),
                         ["a.html: ../b.html is not in the folder", "a.html: b.html#there names an anchor that does not exist"])

    def test_a_load_from_the_network_is_found(self) -> None:
        self.assertEqual(self.problems('<script src="//example.org/a.js"></script>', '@import "https://example.org/f.css";'),
                         ["a.html: it loads //example.org/a.js from the network",
                          "s.css: it loads https://example.org/f.css from the network"])


class FrontPageTest(unittest.TestCase):
    HEADERS = {f"runtime/include/quern/{name}.h": "// A thing.\n" for name in "abc"}

    def test_the_headers_for_programs_come_first(self) -> None:
        page = api.front_page(self.HEADERS, {"internal": ["quern/a.h"], "providers": ["quern/b.h"], "programs": ["quern/c.h"]})

        self.assertRegex(page, r"(?s)For programs.*quern/c\.h.*For providers.*quern/b\.h.*Internal.*quern/a\.h")
        self.assertEqual(page.count("<tr>"), 3)

    def test_an_unlisted_header_is_an_error(self) -> None:
        with self.assertRaisesRegex(tree.DocsError, "lacks quern/b.h"):
            api.front_page(self.HEADERS, {"internal": ["quern/a.h"], "providers": [], "programs": ["quern/c.h"]})


class SpanAttributesTest(unittest.TestCase):
    def test_the_table_names_exactly_the_attributes_of_the_header(self) -> None:
        header = (tree.ROOT / "runtime/include/quern/runtime/internal/span_attributes.h").read_text()
        page = (tree.ROOT / "docs/reference/tracing.md").read_text()

        rows = page.partition("| Attribute | Value |\n")[2].partition("\n\n")[0].splitlines()
        listed = [name for row in rows for name in re.findall(r"`(.+?)`", row.split("|")[1])]

        self.assertCountEqual(listed, [*re.findall(r'= "(.+)";', header), "error.type"])  # the exporter adds the last one


if __name__ == "__main__":
    unittest.main()
