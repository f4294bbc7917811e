"""Tests the driver of the shapes, with made-up programs and measurements."""

import json
import os
import subprocess
import sys
import unittest
from typing import Any

from suite_kit import SUITE, Folder

# Logs its arguments. Its wall time and CPU time are given, and halve with --wave.
PROGRAM = """
    [ "$1" = --list ] && printf 'topic 1\\npayloads 1\\nremote-grain-tells 1\\n' && exit
    echo "$*" >> "$0.log"
    case "$*" in *--wave*) messages=200 ;; *) messages=100 ;; esac
    echo '{{"messages":'$messages',"seconds":{wall},"cpu_seconds":{cpu},"ok":{ok}}}'
"""


class ShapesTest(Folder):
    def setUp(self) -> None:
        super().setUp()
        self.environment = dict(os.environ)
        self.fake("bench/shapes/quern_shapes", wall=1, cpu=1)

    def fake(self, name: str, wall: float, cpu: float, ok: str = "true") -> None:
        path = self.program(name, PROGRAM.format(wall=wall, cpu=cpu, ok=ok), "/bin/sh")
        self.environment[f"{path.name.upper()}_SHAPES_PROGRAM"] = str(path)

    def rows(self, *words: str) -> list[dict[str, Any]]:
        subprocess.run([sys.executable, "-B", SUITE / "main.py", "shapes", *words, "--quick", "--patience", "0", "--build", self.folder,
                        "--out", self.folder / "out"], capture_output=True, timeout=60, check=True, env=self.environment)
        return [row for table in json.loads((self.folder / "out/shapes.json").read_text())["tables"] for row in table["rows"]]

    def commands(self, name: str) -> list[str]:
        return (self.folder / f"{name}.log").read_text().splitlines()

    def test_each_time_has_its_own_best_peer_in_its_better_way(self) -> None:
        self.fake("erlang", wall=4, cpu=8)
        self.fake("proto_actor", wall=8, cpu=2)

        rows = self.rows("payloads/million", "--systems", "erlang,proto-actor")

        self.assertEqual([(row["against"], max(row["other"]["values"])) for row in rows],
                         [("Erlang/OTP, the best peer", 50), ("proto.actor, the best peer", 100)])

    def test_a_peer_that_is_far_behind_runs_once_with_the_options_of_quern(self) -> None:
        self.fake("erlang", wall=2, cpu=2)
        self.fake("pekko", wall=9, cpu=9)

        self.rows("topic/large", "--systems", "erlang,pekko", "--seed", "7")

        self.assertEqual(self.commands("pekko"), ["topic --population 100 --seed 7 --bytes 1024 --workers 2 --size 1000000"])
        self.assertEqual(set(self.commands("bench/shapes/quern_shapes")), set(self.commands("pekko")))
        self.assertGreaterEqual(len(self.commands("erlang")), 3)

    def test_a_peer_without_a_result_is_an_objection(self) -> None:
        self.fake("erlang", wall=9, cpu=9)
        self.fake("pekko", wall=1, cpu=1, ok="false")

        rows = self.rows("topic/large", "--systems", "erlang,pekko")

        self.assertEqual([row["objection"] for row in rows], ["no result of Pekko"] * 2)

    def test_without_peers_no_shape_is_measured(self) -> None:
        self.assertEqual([row["verdict"] for row in self.rows("topic/large", "--systems", "none")], ["not measured"] * 2)

    def test_a_million_grains_are_compared_with_ten_thousand(self) -> None:
        rows = self.rows("scale")

        self.assertEqual([row["against"] for row in rows], ["10,000 grains"] * 2)
        self.assertEqual({line.split()[2] for line in self.commands("bench/shapes/quern_shapes")}, {"10000", "1000000"})


if __name__ == "__main__":
    unittest.main()
