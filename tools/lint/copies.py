"""Mechanisms that exist once. Each has a pattern that gives a second copy away, and the files in which it is at home.

The patterns read code with its literals and without its comments. They find the usual ways to write a copy, not every way.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass


@dataclass(frozen=True)
class Mechanism:
    name: str
    pattern: str
    home: tuple[str, ...]  # paths; the first is the header to use
    hints: tuple[str, ...] = ("",)  # a slow pattern is tried only on code that contains one of these


def support(name: str) -> tuple[str, ...]:
    return f"runtime/support/include/quern/support/{name}.h", f"runtime/support/src/{name}.cc"


DELAY = r"(?i:\w*(?:pause|delay|backoff|patience|retry|redial)(?!s)\w*)"

MECHANISMS = (
    Mechanism("TLS context", r"SSL_CTX_new|ssl::context(?:_base)?::(?:tls|ssl)", support("tls")),
    Mechanism("certificate", r"X509_new", support("x509")),
    Mechanism("NATS connection", r"natsConnection_Connect(?:To)?\b",
              ("runtime/support/include/quern/support/nats_connect.h", "runtime/support/src/nats/connect.cc")),
    Mechanism("launcher", r"(?<![\w.>])(?:v?fork|posix_spawnp?|popen)\(", support("subprocess"), hints=("fork(", "posix_spawn", "popen(")),
    Mechanism("futex", r"syscall\(\s*(?:SYS|__NR)_futex", support("futex")),
    Mechanism("percent coding", r"""[\])] [=!]= '%'|if \(\w+ [=!]= '%'|\+= '%'|case '%'|push_back\('%'|"%%%02[xX]""", support("url")),
    Mechanism("URL splitting", r'find\("://"\)(?! [=!]=)|(?:StrSplit|MaxSplits)\([^;"]*"://"|= "://"', support("url")),
    Mechanism("HTTP client", r'http::response_parser| HTTP/1\.[01]\\r', support("http_client")),
    Mechanism("backoff",
              rf"\b{DELAY} (?:\*= 2\b|<<= |\* \((?:\w+\{{1\}}|1\w*) <<)|\b({DELAY}) =[^;]*(?:\b2 \* [\w.>-]*\1\b|\1 \* 2\b)|"
              rf"\b(?:min|clamp)(?:<[\w:]+>)?\((?:2 \* [\w.>-]*\b{DELAY},|[\w.>-]*\b{DELAY} \* 2,|[\w:]+ \* \(1 <<)",
              support("backoff"), hints=("* 2", "2 *", "*= 2", "<<=", "* (")),
    Mechanism("callback guard",
              r"(?:class|struct) (?:\w*Callback(?:Guard|Gate)|Lifetime|(?:Scoped|Stoppable)Executor)\b[^;{]*\{|"
              r"weak_ptr<(?:const )?(?:int|bool|char)>|shared_ptr<(?:const )?(?:int|bool|char)> \w*alive",
              (*support("scoped_executor"), *support("lifetime"), "runtime/include/quern/runtime/internal/callback_gate.h")),
    Mechanism("descriptor class", r"(?:class|struct) (?:\w*Fd|(?:File|Owned|Unique|Scoped)Descriptor)(?: final)? \{",
              ("runtime/support/include/quern/support/fd.h", "runtime/include/quern/runtime/internal/fd.h")),
    Mechanism("record format", r"""\b1'?000'?000'?00[12](?!['\d])|"quern\.(?:cleared|events\.|replies,)""",
              ("runtime/include/quern/runtime/internal/record_format.h", "runtime/src/record/record_format.cc")),
    Mechanism("JSON escaping", r'"\\\\u(?:00|%04[xX])?"', ("runtime/include/quern/runtime/internal/json_text.h", "runtime/src/base/json_text.cc")),
)

# The text of an error is searched or compared. {0} stands for the expression that gives the text.
SEARCH = (r"{0}\)?\s*(?:\.(?:r?find\w*|starts_with|ends_with|contains|compare)\(|[=!]=)|[=!]=\s*{0}(?![.\[])|"
          r"\b(?:StrContains|StartsWith|EndsWith|Equals|(?:Consume|Strip)(?:Prefix|Suffix)|StrSplit|StrReplace|regex_|str(?:str|n?cmp))\w*"
          r"\(\s*&?(?:std::string\w*\()?{0}")
MESSAGE = r"(?<![\w.>])(?:[\w:]+(?:\([^()]*\)|\[\w+\])?(?:\.|->))+message\(\)"
NAMED_MESSAGE = re.compile(rf"\b(?:auto|string|string_view)&? (\w+)(?: =\s+|[({{])(?:[\w:]+\()?{MESSAGE}")


def second_copies(path: str, code: str) -> Iterator[tuple[Mechanism, int]]:
    """Yields each mechanism that the code implements outside its home, with the position."""
    for mechanism in MECHANISMS:
        if path not in mechanism.home and any(hint in code for hint in mechanism.hints):
            for match in re.finditer(mechanism.pattern, code):
                yield mechanism, match.start()


def searches_in_errors(code: str) -> Iterator[int]:
    """Yields the positions at which the code searches or compares a message(), directly or through a local variable."""
    if "message()" not in code:
        return
    for match in re.finditer(SEARCH.format(MESSAGE), code):
        yield match.start()
    for variable in NAMED_MESSAGE.finditer(code):
        rest_of_function = code[variable.end():].partition("\n}")[0]
        for match in re.finditer(SEARCH.format(rf"(?<![\w.>]){variable[1]}\b"), rest_of_function):
            yield variable.end() + match.start()
