"""Each rule of tidy.py finds a planted violation, and lets the right form pass."""

import unittest

import copies
import rules
import tidy


def header(guard, body="int x;", banner="// A thing.\n// Why.\n// Thread-safe.\n"):
    return f"{banner}\n#ifndef {guard}\n#define {guard}\n\n{body}\n\n#endif\n"


def findings(files, exceptions=()):
    """'rule path:line' of every finding in {path: text}, dead headers left out unless they are the point."""
    return [f"{f.rule} {f.path}:{f.line}" for f in tidy.check_tree(files, exceptions) if f.rule != "dead header"]


class PageLengthTest(unittest.TestCase):
    def test_a_page_of_the_manual_has_a_limit_and_the_reference_has_none(self) -> None:
        full = "word " * rules.PAGE_WORDS_MAX
        pages = {"docs/use/a.md": full, "docs/use/b.md": full + "more", "docs/reference/c.md": full + "more"}
        self.assertEqual(findings(pages), ["page length docs/use/b.md:1"])


class LayersTest(unittest.TestCase):
    def test_a_lower_module_may_not_include_a_higher_one(self):
        self.assertEqual(findings({"runtime/src/a.cc": '#include "quern/cluster/view.h"\n'}), ["layers runtime/src/a.cc:1"])

    def test_a_higher_module_may_include_a_lower_one(self):
        self.assertEqual(findings({"cluster/src/a.cc": '#include "quern/runtime/clock.h"\n'}), [])

    def test_generated_code_stays_with_the_modules_that_speak_it(self):
        include = '#include "quern/cluster/v1/cluster.pb.h"\n'
        self.assertEqual(findings({"remoting/src/a.cc": include, "cluster/src/b.cc": include}), ["layers remoting/src/a.cc:1"])

    def test_a_test_kit_is_for_tests(self):
        kit = "runtime/testing/include/quern/testing/virtual_time.h"
        files = {kit: header("QUERN_TESTING_VIRTUAL_TIME_H_"),
                 "runtime/src/a.cc": '#include "quern/testing/virtual_time.h"\n',
                 "remoting/testing/src/b.cc": '#include "quern/testing/virtual_time.h"\n',
                 "tests/runtime/c.cc": '#include "quern/testing/virtual_time.h"\n'}
        self.assertEqual(findings(files), ["layers runtime/src/a.cc:1"])

    def test_only_a_program_includes_a_provider(self):
        provider = "cluster/providers/nats/include/quern/cluster/nats_control_plane.h"
        files = {provider: header("QUERN_CLUSTER_NATS_CONTROL_PLANE_H_"),
                 "datacenter/src/a.cc": '#include "quern/cluster/nats_control_plane.h"\n',
                 "samples/flights/main.cc": '#include "quern/cluster/nats_control_plane.h"\n'}
        self.assertEqual(findings(files), ["layers datacenter/src/a.cc:1"])

    def test_the_umbrella_is_for_users(self):
        files = {"runtime/src/a.cc": "#include <quern/quern.h>\n", "samples/b.cc": "#include <quern/quern.h>\n"}
        self.assertEqual(findings(files), ["layers runtime/src/a.cc:1"])


class SupportTest(unittest.TestCase):
    CMAKE = {"runtime/CMakeLists.txt": "NAME runtime_base HDRS include/quern/runtime/clock.h SRCS a.cc\n"
                                       "NAME runtime HDRS include/quern/runtime/system.h SRCS b.cc\n"}

    def test_it_includes_only_runtime_base(self) -> None:
        text = '#include "quern/runtime/clock.h"\n#include "quern/runtime/system.h"\n#include "quern/remoting/network.h"\n'
        self.assertEqual(findings(self.CMAKE | {"runtime/support/src/a.cc": text}), ["support runtime/support/src/a.cc:2", "layers runtime/support/src/a.cc:3"])

    def test_no_installed_header_includes_it(self) -> None:
        paths = ("cluster/include/quern/internal/a.h", "cluster/src/b.h", "runtime/support/include/quern/support/c.h")
        files = {path: header(tidy.expected_guard(path), '#include "quern/support/url.h"') for path in paths}
        self.assertEqual(findings(files), [f"support {paths[0]}:8"])

    def test_the_runtime_needs_neither_openssl_nor_protobuf(self) -> None:
        for include in ("openssl/ssl.h", "google/protobuf/message.h", "a.pb.h", "quern/support/tls.h"):
            self.assertIn("support runtime/src/a.cc:1", findings({"runtime/src/a.cc": f"#include <{include}>\n"}), include)
        self.assertEqual(findings({"runtime/src/a.cc": '#include "quern/support/futex.h"\n'}), [])


class CopiesTest(unittest.TestCase):
    PLANTED = {
        "TLS context": ("SSL_CTX_new(TLS_method());", "ssl::context tls(ssl::context::tls_client);"),
        "certificate": ("X509* made = X509_new();",),
        "NATS connection": ("natsConnection_Connect(&connection, options);",),
        "launcher": ("pid = ::fork();", "posix_spawnp(&pid, name);"),
        "futex": ("syscall(SYS_futex, &word);",),
        "percent coding": ("if (text[i] != '%') continue;", "out += '%';"),
        "URL splitting": ('url.find("://");', 'absl::StrSplit(url, "://");', 'constexpr char kMark[] = "://";'),
        "HTTP client": ("http::response_parser<Body> parser;", r'Send("GET / HTTP/1.1\r\n");'),
        "backoff": ("delay *= 2;", "a->pause =\n    std::min(2 * a->pause, kMax);", "Retry(std::min(backoff_ * 2, kMax));",
                    "return kPauseMin * (1 << tries);", "return std::min(kFirst * (1 << tries), kLast);"),
        "callback guard": ("class CallbackGate : public Base {};", "std::weak_ptr<const int> alive;"),
        "descriptor class": ("class UniqueFd {};",),
        "record format": ("version == 1'000'000'001;", "version = 1000000002;", 'marks.erase("quern.events.last");'),
        "JSON escaping": (r'Format("\\u%04x", c);',),
    }

    def test_each_mechanism_is_refused_outside_its_home(self) -> None:
        self.assertEqual(set(self.PLANTED), {mechanism.name for mechanism in copies.MECHANISMS})
        for mechanism in copies.MECHANISMS:
            for code in self.PLANTED[mechanism.name]:
                with self.subTest(code):
                    for path in ("cluster/src/a.cc", "tools/a.cc", "runtime/support/src/a.cc"):
                        self.assertEqual(findings({path: f"/* A\n thing. */\n{code}\n"}), [f"{mechanism.name} {path}:3"])
                    home = mechanism.home[-1]
                    self.assertEqual(findings({home: header(tidy.expected_guard(home), code), "tests/a.cc": code}), [])

    def test_code_that_only_looks_alike_passes(self) -> None:
        text = ('// fork() and SSL_CTX_new\npthread_atfork(a);\nurl = scheme + "://" + host;\nhost.find(\'%\');\nclass Fd;\n'
                "batch = std::min(batch * 2, kMax);\nif (left < 2 * pause) return;\nnatsConnection_ConnectedUrl(c);\n")
        self.assertEqual(findings({"cluster/src/a.cc": text}), [])

    def test_no_code_searches_the_text_of_an_error(self) -> None:
        for code in ('absl::StrContains(\n    result.status().message(), "x");', 'why->message().find("x");', 'a.message() == "x";',
                     "logged_ != all[0].message();", 'std::string(a.message()).ends_with("x");',
                     'std::string_view text(a.message().data(), 3); text.starts_with("x");',
                     'auto rest = a.message(); absl::ConsumePrefix(&rest, "x");'):
            with self.subTest(code):
                self.assertEqual(findings({"cluster/channel/src/a.cc": code}), ["error text cluster/channel/src/a.cc:1"])

    def test_the_text_of_an_error_may_be_shown(self) -> None:
        text = 'void F() {\n  auto text = a.message();\n  Log(text, 0 == a.message().size());\n}\nvoid G() {\n  text.find("x");\n}\n'
        self.assertEqual(findings({"cluster/channel/src/a.cc": text}), [])


class FoldersTest(unittest.TestCase):
    ACTOR = header("QUERN_RUNTIME_SRC_ACTOR_A_H_", "class Actor {\n};")

    def test_two_folders_may_not_include_each_other(self):
        files = {"runtime/src/actor/a.h": self.ACTOR, "runtime/src/actor/a.cc": '#include "timer/b.h"\n',
                 "runtime/src/timer/b.h": header("QUERN_RUNTIME_SRC_TIMER_B_H_", '#include "actor/a.h"')}
        self.assertEqual(findings(files), ["folders runtime/src/actor/a.cc:1", "folders runtime/src/timer/b.h:8"])

    def test_a_forward_declaration_counts_as_an_include(self):
        files = {"runtime/src/actor/a.h": self.ACTOR, "runtime/src/actor/a.cc": '#include "timer/b.h"\n',
                 "runtime/src/timer/b.h": header("QUERN_RUNTIME_SRC_TIMER_B_H_", "class Actor;")}
        self.assertEqual(findings(files), ["folders runtime/src/actor/a.cc:1", "folders runtime/src/timer/b.h:8"])

    def test_one_direction_is_fine(self):
        files = {"runtime/src/actor/a.h": self.ACTOR,
                 "runtime/src/timer/b.h": header("QUERN_RUNTIME_SRC_TIMER_B_H_", '#include "actor/a.h"\n\nclass Actor;')}
        self.assertEqual(findings(files), [])

    def test_a_class_is_defined_in_one_source(self):
        files = {"runtime/src/actor/a.cc": "int Actor::Age() {\n}\n\nActor::~Actor() {\n}\n",
                 "runtime/src/actor/b.cc": "void Actor::Grow() {\n}\n\nvoid Actor::Shrink() {\n}\n"}
        self.assertEqual(findings(files), ["spread class runtime/src/actor/b.cc:1"])


class FencesTest(unittest.TestCase):
    def test_each_library_stays_behind_its_door(self):
        for include, door in (("boost/fiber/all.hpp", "runtime/src/scheduler/a.cc"), ("boost/asio.hpp", "remoting/src/asio/a.cc"),
                              ("boost/beast/http.hpp", "remoting/src/asio/a.cc"), ("zstd.h", "remoting/src/compression/a.cc"),
                              ("openssl/ssl.h", "remoting/src/security/a.cc"),
                              ("nats/nats.h", "cluster/providers/nats/src/a.cc")):
            with self.subTest(include):
                files = {door: f"#include <{include}>\n", "datacenter/src/b.cc": f"#include <{include}>\n"}
                self.assertEqual(findings(files), ["fences datacenter/src/b.cc:1"])

    def test_a_public_header_shows_no_third_party_type(self):
        for include in ("boost/fiber/fiber.hpp", "openssl/ssl.h", "quern/wire/v1/wire.pb.h", "google/protobuf/message.h"):
            with self.subTest(include):
                text = header("QUERN_REMOTING_A_H_", f"#include <{include}>")
                self.assertIn("public remoting/include/quern/remoting/a.h:8",
                              findings({"remoting/include/quern/remoting/a.h": text}))


class BansTest(unittest.TestCase):
    # Every ban, a line that breaks it, a place where it holds.
    PLANTED = {
        "sleep": ("std::this_thread::sleep_for(d);", "tests/a.cc"),
        "clock": ("auto t = std::chrono::steady_clock::now();", "runtime/src/a.cc"),
        "sum of times": ("Time due = clock.Now() + options.timeout;", "cluster/src/a.cc"),
        "thread": ("std::thread t(f);", "cluster/src/a.cc"),
        "random": ("std::random_device rd;", "tests/a.cc"),
        "socket": ("int fd = ::socket(AF_INET, SOCK_STREAM, 0);", "remoting/src/a.cc"),
        "mutex": ("std::shared_mutex m;", "runtime/src/a.cc"),
        "hash": ("absl::Hash<GrainId> h;", "cluster/src/a.cc"),
        "environment": ('auto* v = std::getenv("A");', "samples/a.cc"),
        "print": ('std::cerr << "x";', "cluster/src/a.cc"),
        "throw": ("throw 1;", "runtime/src/a.cc"),
        "detach": ("fiber.detach();", "bench/a.cc"),
        "timed wait": ("done.WaitForNotificationWithTimeout(limit);", "cluster/src/a.cc"),
        "thread_local": ("thread_local int x;", "runtime/src/a.cc"),
        "assert": ("assert(x);", "remoting/src/a.cc"),
        "string_view": ("void F(absl::string_view s);", "runtime/include/quern/runtime/a.h"),
        "using namespace": ("using namespace std;", "runtime/src/a.h"),
    }

    def test_every_banned_token_is_found(self):
        self.assertEqual(set(self.PLANTED), {ban.name for ban in rules.BANS})
        for name, (line, path) in self.PLANTED.items():
            with self.subTest(name):
                text = header(tidy.expected_guard(path) if "/include/" in path else "QUERN_A_H_", line) \
                    if path.endswith(".h") else line + "\n"
                number = text.split("\n").index(line) + 1
                self.assertEqual(findings({path: text}), [f"{name} {path}:{number}"])

    def test_comments_and_literals_are_not_code(self):
        text = ('// std::thread is not ours\n/* throw\n assert(x) */\nauto s = "std::mutex \\" throw";\n'
                'auto r = R"(std::thread t;)";\nint n = 10\'000\'000; char c = \'"\'; int m = 1;\n')
        self.assertEqual(findings({"runtime/src/a.cc": text}), [])

    def test_words_that_only_look_alike_pass(self):
        text = "static_assert(true);\nclock.sleep(x);\nstd::thread::id id;\nsnprintf(b, n, f);\nopen_socket(a);\nStrand(x);\n"
        self.assertEqual(findings({"runtime/src/a.cc": text}), [])

    def test_only_a_sum_that_may_overflow_is_refused(self):
        for line in ("Wait(now + pause);", "Wait(worker.ReadClock() + pause);", "Wait(opened_at_ + pause);"):
            with self.subTest(line):
                self.assertEqual(findings({"runtime/src/a.cc": line + "\n"}), ["sum of times runtime/src/a.cc:1"])
        text = "Wait(now + limits::kGrace);\nWait(TimeAfter(now, pause));\nauto d = now - then;\nnow += 5ms;\nsize_t n = known + 1;\n"
        self.assertEqual(findings({"runtime/src/a.cc": text}), [])

    def test_a_placeholder_is_found_in_comments_and_build_files(self):
        files = {"runtime/src/a.cc": "// TODO: later\n", "runtime/CMakeLists.txt": "# FIXME\n"}
        self.assertEqual(findings(files), ["placeholder runtime/CMakeLists.txt:1", "placeholder runtime/src/a.cc:1"])

    def test_a_machine_path_is_found(self):
        self.assertEqual(findings({"runtime/src/a.cc": 'auto p = "/home/me/x";\n'}), ["machine path runtime/src/a.cc:1"])

    def test_the_marker_of_a_merge_is_found(self):
        self.assertEqual(findings({"CHANGELOG.md": "<" * 7 + " HEAD\n"}), ["placeholder CHANGELOG.md:1"])


class CommentStartsTest(unittest.TestCase):
    def test_every_word_is_found_at_the_beginning_of_a_comment(self):
        for word in rules.COMMENT_STARTS:
            with self.subTest(word):
                files = {"runtime/src/a.cc": f"int x;  // {word} waits.\n", "proto/a.proto": f"// {word} waits.\n"}
                self.assertEqual(findings(files), ["comment start proto/a.proto:1", "comment start runtime/src/a.cc:1"])

    def test_every_sentence_of_a_comment_is_read(self):
        text = ("// It ends. What then?\n"
                "// (It ends.) Nobody waits.\n"
                "/* A block.\n"
                " * Of two, one ends. */\n"
                "// ---- Who waits\n"
                "// What's left.\n")
        self.assertEqual(findings({"tests/a.cc": text}), [f"comment start tests/a.cc:{line}" for line in (1, 2, 4, 5, 6)])

    def test_other_sentences_literals_and_code_pass(self):
        text = ('// Whatever happens, it knows what follows.\n'
                '// Offers, and those of others.\n'
                '//   Of(x);\n'
                '// "What" is a word.\n'
                'auto s = "// What"; int What;\n')
        self.assertEqual(findings({"tests/a.cc": text}), [])


class SizeTest(unittest.TestCase):
    def test_a_long_file_warns_and_a_very_long_one_fails(self):
        files = {"runtime/src/a.cc": "\n" * 501, "runtime/src/b.cc": "\n" * 801, "runtime/src/c.cc": "\n" * 500}
        result = [(f.path, f.warning) for f in tidy.check_tree(files, ())]
        self.assertEqual(result, [("runtime/src/b.cc", False), ("runtime/src/a.cc", True)])

    def test_a_long_function_is_found_wherever_it_stands(self):
        body = "    x();\n" * 71
        free = "void F(int a,\n       int b) {\n" + body + "}\n"
        member = "class C {\n  C()\n      : x_(1) {\n" + body + "  }\n};\n"
        scope = "namespace n {\n" + "int y;\n" * 100 + "}  // namespace n\n"
        self.assertEqual(findings({"runtime/src/a.cc": free, "runtime/src/b.cc": member, "runtime/src/c.cc": scope}),
                         ["function length runtime/src/a.cc:1", "function length runtime/src/b.cc:2"])


class HeadersTest(unittest.TestCase):
    def test_the_guard_follows_the_path(self):
        files = {"runtime/include/quern/runtime/a.h": header("QUERN_RUNTIME_B_H_"), "runtime/src/c.h": "#pragma once\n"}
        self.assertEqual(findings(files), ["guard runtime/include/quern/runtime/a.h:1", "guard runtime/src/c.h:1"])

    def test_two_headers_with_one_guard_are_found(self):
        files = {"runtime/src/x/a.h": header("QUERN_A_H_"), "runtime/src/y/a.h": header("QUERN_A_H_")}
        self.assertEqual(findings(files), ["guard runtime/src/y/a.h:1"])

    def test_a_public_header_opens_with_a_banner(self):
        path = "runtime/include/quern/runtime/a.h"
        self.assertEqual(findings({path: header("QUERN_RUNTIME_A_H_", banner="")}), [f"banner {path}:1"])

    def test_a_header_that_nobody_includes_is_dead(self):
        files = {"runtime/src/x/a.h": header("QUERN_A_H_"), "runtime/src/x/b.h": header("QUERN_B_H_"),
                 "runtime/src/x/b.cc": '#include "x/b.h"\n'}
        self.assertEqual([str(f.path) for f in tidy.check_tree(files, ()) if f.rule == "dead header"], ["runtime/src/x/a.h"])


class HeaderListTest(unittest.TestCase):
    PATH = "runtime/include/quern/a.h"

    def listed(self, groups: str, path: str = PATH) -> list[str]:
        return findings({rules.HEADER_LIST: groups, path: header(tidy.expected_guard(path))})

    def test_a_public_header_stands_in_exactly_one_group(self) -> None:
        self.assertEqual(self.listed('programs = ["quern/a.h"]'), [])
        for groups in ("programs = []", 'programs = ["quern/a.h"]\ninternal = ["quern/a.h"]'):
            self.assertEqual(self.listed(groups), [f"header list {self.PATH}:1"])

    def test_a_listed_header_may_not_vanish(self) -> None:
        self.assertEqual(self.listed('internal = ["quern/a.h", "quern/b.h"]'), [f"header list {rules.HEADER_LIST}:1"])

    def test_other_headers_need_no_line(self) -> None:
        for path in ("runtime/include/quern/internal/a.h", "runtime/support/include/quern/support/a.h", "bench/include/quern/a.h"):
            self.assertEqual(self.listed("programs = []", path), [])


class ExamplesTest(unittest.TestCase):
    PROGRAM = "#include <gate.h>\nTEST(GateExample, Closes) {\n  Gate gate;\n  gate.Close();  // waits\n}\n"

    def header_with(self, *example, path="runtime/include/quern/runtime/gate.h"):
        banner = "\n".join(["// A gate.", "//", *("//   " + line for line in example), "//", "// Thread-safe.", ""])
        program = {"tests/examples/gate_test.cc": self.PROGRAM}
        return findings({path: header(tidy.expected_guard(path), banner=banner)} | program)

    def test_the_code_in_a_banner_is_a_part_of_a_program(self):
        self.assertEqual(self.header_with("Gate gate;", "gate.Close();  // waits"), [])
        for example in (["Gate gate; gate.Close();  // waits"], ["gate.Close();"], ["Gate gate;", "  gate.Close();  // waits"],
                        ["Gate gate(\"tcp://host\");"], ["if (open) {  // enter", "  // .."]):
            with self.subTest(example):
                self.assertEqual(self.header_with(*example), ["example runtime/include/quern/runtime/gate.h:3"])

    def test_drawings_tables_and_commands_are_no_examples(self):
        for block in (["client -> gate -> server"], ["open    calls pass;", "closed  no call passes"], ["kill $(cat gate.pid)"]):
            with self.subTest(block):
                self.assertEqual(self.header_with(*block), [])

    def test_only_banners_of_public_headers_are_read(self):
        self.assertEqual(self.header_with("gate.Shut();", path="runtime/src/gate.h"), [])
        path = "runtime/include/quern/runtime/gate.h"
        self.assertEqual(findings({path: header(tidy.expected_guard(path), "//   gate.Shut();\nint x;")}), [])


class PagesTest(unittest.TestCase):
    def test_a_feature_names_tests_that_exist(self):
        page = "| Capability | Tests |\n| --- | --- |\n| a | `GateTest.Closes`, `tidy.tree`, `samples.hello` |\n| b | `GateTest.Gone` |\n| c | none |\n| d | no test yet |\n"
        files = {"tests/capabilities.md": page, "tests/runtime/gate_test.cc": "TEST_F(GateTest, Closes) {}\n",
                 "tools/lint/CMakeLists.txt": "add_test(NAME tidy.tree COMMAND x)\n",
                 "samples/CMakeLists.txt": "add_test(\n  NAME samples.${A_NAME} COMMAND y)\n"}
        self.assertEqual(findings(files), ["proof tests/capabilities.md:4", "proof tests/capabilities.md:5"])

    def test_a_row_of_another_systems_names_gives_a_test_or_a_reason(self):
        page = "| Theirs | Ours | Shown by |\n| --- | --- | --- |\n| a | b | Planned |\n| c | d | Not wanted: e |\n| f | g | no test yet |\n"
        self.assertEqual(findings({"tests/goakt_rows.md": page}), ["proof tests/goakt_rows.md:5"])

    def test_the_programs_of_the_readme_are_whole_samples(self):
        sample = "// The smallest program.\n#include <quern/quern.h>\nint main() {}\n"
        good = "# Quern\n```cpp\n#include <quern/quern.h>\nint main() {}\n```\n"
        self.assertEqual(findings({"README.md": good, "samples/hello/hello.cc": sample}), [])
        self.assertEqual(findings({"README.md": good, "samples/cluster_hello/cluster_hello.cc": sample}), [])
        self.assertEqual(findings({"README.md": good, "samples/hello/hello.cc": sample.replace("main", "moin")}), ["code block README.md:2"])
        self.assertEqual(findings({"README.md": good, "samples/hello/hello.cc": sample + "// more\n"}), ["code block README.md:2"])

    def test_the_code_of_a_manual_is_a_part_of_its_sample(self):
        sample = "#include <quern/quern.h>\nint main() {\n  First();\n\n  Second();\n  Third();\n}\n"

        def manual(code):
            return findings({"docs/use/gossip/clusters.md": f"# Gossip\n```cpp\n{code}```\n", "tests/examples/a.cc": sample})

        self.assertEqual(manual("First();\n\nSecond();\n"), [])
        self.assertEqual(manual("int main() {\n  First();\n"), [])
        for differs in ("First();\nSecond();\n", "Fourth();\n", "st();\n", "Third()\n"):
            self.assertEqual(manual(differs), ["code block docs/use/gossip/clusters.md:2"], differs)

    def test_a_link_leads_somewhere(self):
        files = {"docs/a.md": "[x](../README.md) [y](gone.md) [z](https://example.org/q)\n", "README.md": ""}
        self.assertEqual(findings(files), ["links docs/a.md:1"])

    def test_a_link_names_a_heading_that_exists(self):
        target = '# Tell, `Ask` or both?\n## Same\n## Same\n### <a id="d5"></a>D5: Cells\n```sh\n# comment\n```\n'
        for anchor in ("tell-ask-or-both", "same", "same-1", "d5", "d5-cells"):
            self.assertEqual(findings({"a.md": f"[x](b.md#{anchor})\n", "b.md": target}), [], anchor)
        for anchor in ("same-2", "comment", "Same"):
            self.assertEqual(findings({"a.md": f"[x](b.md#{anchor})\n", "b.md": target}), ["links a.md:1"], anchor)
        self.assertEqual(findings({"a.md": "# Here\n[x](#here) `[&](int x)`\n[y](#there)\n"}), ["links a.md:3"])

    def test_a_table_gives_names_that_a_public_header_has(self):
        path = "runtime/include/quern/runtime/gate.h"
        body = "class Door {\n  void Knock();\n};\nclass Gate : public Door {\n  void Close();  // not Shut()\n};\nvoid Paint();"

        def table(name):
            return findings({path: header(tidy.expected_guard(path), body), "docs/from/akka.md": f"| `Theirs` | `{name}` |\n"})

        for name in ("Gate", "Gate::Close()", "Gate::Knock", "Paint", "std::mutex"):
            self.assertEqual(table(name), [], name)
        for name in ("Fence", "Shut()", "Gate::Paint", "Door::Close", "Fence<T>"):
            self.assertEqual(table(name), ["names docs/from/akka.md:1"], name)


class ExceptionsTest(unittest.TestCase):
    THREAD = {"runtime/src/a.cc": "std::thread t(f);\n"}

    def test_an_exception_excuses_one_rule_at_one_place(self):
        self.assertEqual(findings(self.THREAD, (rules.Exception_("thread", "runtime/src/a.cc", "owns the threads"),)), [])

    def test_an_exception_that_excuses_nothing_is_found(self):
        self.assertEqual(findings({}, (rules.Exception_("thread", "runtime/src/a.cc", "owns the threads"),)),
                         ["exceptions tools/lint/rules.py:1"])

    def test_an_exception_needs_a_reason(self):
        self.assertEqual(findings(self.THREAD, (rules.Exception_("thread", "runtime/src/", ""),)),
                         ["exceptions tools/lint/rules.py:1"])


if __name__ == "__main__":
    unittest.main()
