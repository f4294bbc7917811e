"""Turns api.txt into a source that compiles only while those declarations can be used: api_source.py LIST SOURCE

    header PATH                        the path can be included
    struct NAME FIELD..                designated and positional initializers take the fields in this order
    interface NAME METHOD; METHOD      a class that overrides these methods is not abstract
    enum NAME ENUMERATOR..             the enumerators exist
    constant NAME                      the constant exists
    constructor NAME(TYPE; TYPE?)      the call compiles, both with and without the arguments that have a `?`
    function NAME(..) -> TYPE          the same, and its result converts to the type; likewise method and const_method

So a new overload, a new default argument and a new last field pass. The compiler reports the line of the list.
"""

import pathlib
import sys
from collections.abc import Iterator

PRELUDE = """
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"
namespace quern::compat_api {
template <typename T> T Make();
template <typename T> struct Exactly { template <std::same_as<std::remove_cv_t<T>> U> operator U() const; };
template <typename T> using Field = std::conditional_t<std::is_scalar_v<T>, Exactly<T>, T>;
template <typename From, typename To>
constexpr bool kConverts = std::is_void_v<To> || std::is_same_v<From, To> || std::is_convertible_v<From, To>;
"""


def compiles(expression: str, result: str = "") -> str:
    return f"static_assert(kConverts<decltype({expression}), {result or 'void'}>);"


def calls(kind: str, declaration: str) -> Iterator[str]:
    signature, _, result = declaration.partition(" -> ")
    name, _, parameters = signature.removesuffix(")").partition("(")
    if kind == "constructor":
        name = f"::new {name}"
    elif kind != "function":
        owner, _, method = name.rpartition("::")
        qualifier = {"method": "", "const_method": "const "}[kind]
        name = f"Make<{qualifier}{owner}&>().{method}"
    types = parameters.split("; ") if parameters else []
    arguments = [f"Make<{each.removesuffix('?')}>()" for each in types]
    for count in range(len(types) - parameters.count("?"), len(types) + 1):
        yield compiles(f"{name}({', '.join(arguments[:count])})", result)


def checks(kind: str, declaration: str) -> Iterator[str]:
    name, *members = declaration.split()
    if kind == "struct":
        yield compiles(name + "{" + ", ".join(f".{field} = Make<decltype({name}::{field})>()" for field in members) + "}")
        yield compiles(name + "{" + ", ".join(f"Make<Field<decltype({name}::{field})>>()" for field in members) + "}")
    elif kind == "interface":
        own = "Own_" + name.replace("::", "_")
        methods = "".join(f"{method} override; " for method in " ".join(members).split("; "))
        yield f"struct {own} : {name} {{ {methods}}}; static_assert(!std::is_abstract_v<{own}>);"
    elif kind == "enum":
        yield from (compiles(f"{name}::{enumerator}", name) for enumerator in members)
    elif kind == "constant":
        yield compiles(name)
    else:
        yield from calls(kind, declaration)


def main(listing: pathlib.Path, source: pathlib.Path) -> None:
    includes, body = ["#include <concepts>", "#include <type_traits>"], []
    for number, line in enumerate(listing.read_text().splitlines(), 1):
        kind, _, declaration = line.strip().partition(" ")
        place = f'#line {number} "{listing}"'
        if kind == "header":
            includes += [place, f"#include <{declaration}>"]
        elif kind != "#":
            body += [place, " ".join(checks(kind, declaration))]
    source.write_text("\n".join([*includes, PRELUDE, *body, "}\n"]))


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]))
