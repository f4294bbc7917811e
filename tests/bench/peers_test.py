"""Tests how the drivers find peers that are ready programs."""

import contextlib
import io
import os
import sys
import unittest
from unittest import mock

from suite_kit import SUITE, Folder

sys.path.append(str(SUITE.parent / "gossip_hosts"))

import compare_hosts  # noqa: E402

import systems  # noqa: E402

LISTING = "echo ping-pong 1000; echo ask-thread 10"


class ReadyProgramTest(Folder):
    def setUp(self) -> None:
        super().setUp()
        self.ready = str(self.program("my peer", LISTING, "/bin/sh"))
        self.enterContext(mock.patch.dict(os.environ, {"PATH": str(self.folder)}, clear=True))  # without tools, nothing is built
        self.enterContext(mock.patch.object(systems, "git_version", return_value=""))

    def find(self, name: str, lineup: systems.Lineup = systems.LOCAL, **variables: str) -> systems.System:
        for program in (lineup.quern, lineup.floor):
            self.program(program, LISTING, "/bin/sh")
        with mock.patch.dict(os.environ, variables):
            found = systems.find_all(self.folder, self.folder / "peers", {name}, lambda _: None, lineup)
        return next(system for system in found if system.name == name)

    def test_it_runs_with_the_stated_version(self) -> None:
        for lineup in (systems.LOCAL, systems.REMOTE):
            ergo = self.find("ergo", lineup, ERGO_PROGRAM=self.ready, ERGO_VERSION="3.1")

            self.assertEqual((ergo.missing, ergo.command, ergo.version, ergo.sizes), ("", [self.ready], "3.1", {"ping-pong": 1000}))

    def test_it_replaces_the_package_and_does_not_claim_its_version(self) -> None:
        actix = self.find("actix-apart", ACTIX_PROGRAM=self.ready)

        self.assertEqual((actix.command, actix.version), ([self.ready, "--apart"], "unknown version (ACTIX_VERSION is not set)"))

    def test_caf_has_another_program_between_processes(self) -> None:
        self.assertEqual(self.find("caf", systems.REMOTE, CAF_PROGRAM="local", CAF_REMOTE_PROGRAM=self.ready).command, [self.ready])

    def test_a_peer_without_a_usable_program_says_why(self) -> None:
        other = str(self.program("other", "echo this is another program", "/bin/sh"))

        self.assertIn("GOAKT_PROGRAM is not set", self.find("goakt").missing)
        self.assertIn("GOAKT_PROGRAM names no executable file", self.find("goakt", GOAKT_PROGRAM=str(self.folder)).missing)
        self.assertIn("other --list does not print", self.find("goakt", GOAKT_PROGRAM=other).missing)

    def test_gossip_takes_a_ready_program_or_says_why_not(self) -> None:
        for value, program, text in ((self.ready, self.ready, "^$"), ("", None, "is not set"), ("absent", None, "names no executable file")):
            with mock.patch.dict(os.environ, PAULARLOTT_PROGRAM=value), contextlib.redirect_stderr(io.StringIO()) as output:
                self.assertEqual(compare_hosts.find_peer("paularlott"), program)
            self.assertRegex(output.getvalue(), text)


if __name__ == "__main__":
    unittest.main()
