"""Stops real nodes with real signals while parts of them hang, and plays systemd for them.

stop_test.py PROGRAM [unittest's arguments]
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import sys
import tempfile
import time
import unittest

import processes

PATIENCE = 40.0
PROGRAM = sys.argv.pop(1)
PHASES = ["unready", "hooks", "flush", "leave", "actors", "close"]


def phases(node):
    """Returns the logged phases with their durations in milliseconds."""
    found = (re.search(r"phase=(\w+) took_ms=(\d+)", line) for line in node.lines)
    return [(match[1], int(match[2])) for match in found if match]


def get(node, path):
    """Returns the status and the body of an answer of the node's admin port."""
    address = re.search(r"http://([\d.:]+)", node.said("the admin port listens")[0])[1]
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as connection:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


class NodeCase(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *flags, before=(), until="started"):
        node = processes.Process("node", [*before, PROGRAM, "--workers=2", *flags])
        self.addCleanup(node.kill)
        self.expect(node, until)
        return node

    def expect(self, node, text):
        try:
            return node.wait_for(text, PATIENCE, text)
        except processes.Failure as failure:
            raise AssertionError("\n".join(failure.shown)) from None

    def assert_ends(self, node, status):
        self.assertEqual(node.wait(PATIENCE), status, "\n".join(node.lines))

    def stop(self, node, status):
        node.signal(signal.SIGTERM)
        self.assert_ends(node, status)

    def start_broker(self):
        server = processes.find_nats_server()
        if server is None:
            self.skipTest("nats-server is not installed")
        broker = processes.Broker(server, self.folder)
        self.addCleanup(broker.start().kill)
        return broker

    def start_with_watcher(self, *flags, until="started"):
        """Returns a node, and another one of its cluster that reports whether it has left."""
        plane = f"--control-plane={self.start_broker().url()}"
        watcher = self.start(plane, "--watches")
        return self.start(plane, "--node=stopped", *flags, until=until), watcher


class StopTest(NodeCase):
    def test_a_clean_stop_logs_each_phase_and_exits_with_0(self):
        for number in (signal.SIGTERM, signal.SIGINT):
            node = self.start("--grain=answers", "--hook=asks", "--stop-pause=300ms", until="the grain answers")
            node.signal(number)
            self.assert_ends(node, 0)
            self.assertEqual([name for name, _ in phases(node)], PHASES)
            self.assertGreaterEqual(phases(node)[0][1], 300)
            order = re.findall(r"phase=\w+|answers the hook|the grain ends", "\n".join(node.lines))
            self.assertEqual(order[:7], ["phase=unready", "answers the hook", "phase=hooks", "phase=flush",
                                         "the grain ends", "the grain ends", "phase=leave"])

    def test_nodes_that_stop_together_handle_their_tells(self) -> None:
        plane = f"--control-plane={self.start_broker().url()}"
        nodes = [self.start(plane), self.start(plane), self.start(plane, "--grain=works", "--tells=200")]
        end = time.monotonic() + PATIENCE
        while not any(node.said("the grain works") for node in nodes):
            self.assertLess(time.monotonic(), end)
            time.sleep(0.05)
        for node in nodes:
            node.signal(signal.SIGTERM)
        for node in nodes:
            self.assert_ends(node, 0)
        self.assertEqual(sum(len(node.said("the grain works")) for node in nodes), 200)

    def test_tells_beyond_the_budget_are_counted_and_the_status_is_1(self) -> None:
        node = self.start("--grain=works", "--tells=1000", "--stop-timeout=12s", until="the grain works")
        self.stop(node, 1)
        self.assertTrue(node.said(f"has dropped {1000 - len(node.said('the grain works'))} of"), node.lines[-20:])

    def test_a_node_is_unready_but_alive_during_the_pause(self):
        node = self.start("--admin-listen=0", "--stop-pause=20min", "--stop-timeout=1h")
        self.assertEqual(get(node, "/ready")[0], 200)
        node.signal(signal.SIGTERM)
        end = time.monotonic() + PATIENCE
        while get(node, "/ready")[0] != 503:
            self.assertLess(time.monotonic(), end)
            time.sleep(0.05)
        self.assertEqual((get(node, "/alive")[0], phases(node)), (200, []))

    def test_a_signal_shortly_before_the_wait_for_it_is_kept(self) -> None:
        node = self.start("--grain=answers", "--loads=is-signalled")
        self.assert_ends(node, 0)
        self.assertTrue(node.said("the grain ends"), node.lines)

    def test_a_program_that_never_waits_for_a_signal_leaves_and_ends_by_it(self) -> None:
        node, watcher = self.start_with_watcher("--grain=answers", "--loads=for-ever", until="the grain answers")
        self.stop(node, -signal.SIGTERM)
        self.assertTrue(node.said("the grain ends"), node.lines)
        self.expect(watcher, "stopped has left")

    def test_a_program_that_never_waits_for_a_signal_ends_although_its_stop_hangs(self) -> None:
        self.stop(self.start("--hook=blocks", "--loads=for-ever", "--stop-timeout=1s"), 1)

    def test_a_second_signal_ends_the_process_at_once(self):
        node = self.start("--hook=blocks", "--stop-timeout=1h")
        node.signal(signal.SIGTERM)
        self.expect(node, "the hook blocks")
        end = time.monotonic() + PATIENCE
        while node.running() and time.monotonic() < end:  # the earliest count as copies of the first
            node.signal(signal.SIGTERM)
            time.sleep(0.05)
        self.assert_ends(node, 128 + signal.SIGTERM)

    def test_a_handler_that_ends_soon_is_not_cancelled(self):
        node = self.start("--grain=naps", "--stop-handler-timeout=1min", until="the grain naps")
        self.stop(node, 0)
        self.assertTrue(node.said("the sleep has ended: OK"), node.lines)

    def test_a_grain_that_sleeps_is_cancelled_and_the_node_leaves(self):
        node, watcher = self.start_with_watcher("--grain=sleeps", "--lease=10min", "--stop-timeout=1h",
                                                "--stop-handler-timeout=500ms", until="the grain sleeps")
        self.stop(node, 0)
        self.assertTrue(node.said("first=work/a") and node.said("the sleep has ended: CANCELLED"), node.lines)
        self.expect(watcher, "stopped has left")

    def test_a_grain_that_blocks_is_named_and_ends_with_the_process(self):
        node = self.start("--grain=blocks", "--stop-timeout=3s", until="the grain blocks")
        self.stop(node, 1)
        self.assertTrue(node.said("work/a") and node.said("the process ends now"), node.lines)

    def test_the_node_leaves_although_a_hook_blocks(self):
        node, watcher = self.start_with_watcher("--grain=answers", "--hook=blocks", "--stop-timeout=12s",
                                                until="the grain answers")
        self.stop(node, 1)
        self.assertTrue(node.said("the grain ends") and node.said("the process ends now phase=hooks"), node.lines)
        self.expect(watcher, "stopped has left")

    def test_the_node_leaves_although_a_hook_fails(self):
        node, watcher = self.start_with_watcher("--hook=fails")
        self.stop(node, 1)
        self.assertTrue(node.said("result: INTERNAL: shutdown hook own: as requested"), node.lines)
        self.expect(watcher, "stopped has left")

    def test_a_last_hook_that_blocks_ends_with_the_process(self):
        node = self.start("--last-hook=blocks", "--stop-timeout=5s")
        self.stop(node, 1)
        self.assertTrue(node.said("the process ends now phase=close"), node.lines)

    def test_a_log_that_is_not_read_does_not_hold_up_the_stop(self):
        os.mkfifo(self.folder / "log")
        log = os.open(self.folder / "log", os.O_RDWR | os.O_NONBLOCK)
        self.addCleanup(os.close, log)
        node = self.start(before=["sh", "-c", 'exec "$@" 2>"$0"', f"{self.folder}/log"])
        with contextlib.suppress(BlockingIOError):
            while os.write(log, b"."):
                pass
        self.stop(node, 0)

    def test_a_frozen_control_plane_leaves_time_for_the_later_phases(self):
        broker = self.start_broker()
        node = self.start(f"--control-plane={broker.url()}", "--grain=answers", "--lease=10min", "--stop-timeout=9s",
                          until="the grain answers")
        broker.process.signal(signal.SIGSTOP)
        self.stop(node, 1)
        self.assertEqual([name for name, _ in phases(node)], PHASES)
        self.assertTrue(node.said("the grain ends") and node.said("shutdown hook leave the cluster"), node.lines)

    def test_an_outbox_is_awaited_for_a_limited_time(self):
        node = self.start("--grain=sends", until="the grain sends")
        self.stop(node, 0)
        self.assertGreaterEqual(dict(phases(node))["flush"], 1000)
        self.assertTrue(node.said("next activation of their grains messages=1"), node.lines)


class SettingsTest(NodeCase):
    def test_the_admin_port_shows_each_value_with_its_origin(self):
        (self.folder / "q.toml").write_text('zone = "b"\n[admin]\nlisten = 0\n')
        plane = self.start_broker().url("u:hunter2@")
        node = self.start(f"--config={self.folder}/q.toml", before=["env", f"QUERN_CONTROL_PLANE={plane}"])
        _, body = get(node, "/api/v1/config?timeout_ms=20000")
        rows = {row["key"]: (row.get("value"), row["origin"]) for row in json.loads(body)["settings"]}
        self.stop(node, 0)
        self.assertEqual([rows[key] for key in ("lease", "cluster", "zone", "control_plane", "workers")],
                         [("20s", "default"), ("stops", "program"), ("b", f"{self.folder}/q.toml:1"),
                          (plane.replace("u:hunter2", "***"), "QUERN_CONTROL_PLANE"), ("2", "--workers")])
        self.assertNotIn("hunter2", body + "".join(node.lines))


class SystemdCase(NodeCase):
    def listen(self, address=None):
        """Returns the command that runs a program with a socket of this test in NOTIFY_SOCKET."""
        address = address or f"{self.folder}/notify"
        self.socket = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.socket.bind(re.sub("^@", "\0", address))
        return ["env", f"NOTIFY_SOCKET={address}"]

    def receive_until(self, start, patience=PATIENCE):
        """Returns the assignments up to and including the first that begins with `start`, and the rest of its datagram."""
        lines = []
        end = time.monotonic() + patience
        while not any(line.startswith(start) for line in lines):
            self.socket.settimeout(max(end - time.monotonic(), 0.001))
            lines += self.socket.recv(4096).decode().split("\n")
        return lines


class SystemdTest(SystemdCase):
    def test_systemd_learns_of_the_start_and_of_each_phase(self):
        for address in (None, f"@quern-test-{os.getpid()}"):
            node = self.start("--node=a", "--stop-timeout=25s", before=self.listen(address))
            self.assertEqual(self.receive_until("READY"), ["STATUS=joining stops", "READY=1", "STATUS=a serves in stops; members: 1"])
            node.signal(signal.SIGTERM)
            stopping, extend, *rest = self.receive_until("STATUS=stopped")
            self.assertEqual([stopping, *rest], ["STOPPING=1", *(f"STATUS=stopping: {name}" for name in PHASES), "STATUS=stopped"])
            self.assertTrue(0 < int(extend.removeprefix("EXTEND_TIMEOUT_USEC=")) <= 27_000_000, extend)
            self.assert_ends(node, 0)

    def test_a_node_that_cannot_start_is_never_ready(self):
        node = self.start("--control-plane=nats://u:hunter2@127.0.0.1:" + str(processes.free_port()), "--join-timeout=200ms",
                          before=self.listen(), until="UNAVAILABLE")
        self.assert_ends(node, 3)
        lines = self.receive_until("STATUS=cannot start")
        self.assertNotIn("READY=1", lines)
        self.assertNotIn("hunter2", "".join(lines + node.lines))

    def test_the_watchdog_is_fed_at_half_of_its_time(self):
        began = time.monotonic()
        self.start(before=[*self.listen(), "WATCHDOG_USEC=400000", "sh", "-c", 'WATCHDOG_PID=$$ exec "$@"', "sh"])
        for _ in range(6):
            self.receive_until("WATCHDOG=1")
        self.assertGreaterEqual(time.monotonic() - began, 5 * 0.2)

    def test_the_watchdog_of_another_process_is_not_fed(self):
        node = self.start("--stop-pause=300ms", before=[*self.listen(), "WATCHDOG_USEC=2000", f"WATCHDOG_PID={os.getpid()}"])
        node.signal(signal.SIGTERM)
        self.assertNotIn("WATCHDOG=1", self.receive_until("STATUS=stopped"))

    def test_child_processes_do_not_inherit_the_variables(self):
        if processes.find_nats_server() is None:
            self.skipTest("nats-server is not installed")
        node = self.start(f"--control-plane=local:{self.folder}/plane", before=[*self.listen(), "WATCHDOG_USEC=60000000", "MARK=1"])
        server = int((self.folder / "plane/nats-server.pid").read_text())
        environment = pathlib.Path(f"/proc/{server}/environ").read_bytes()
        node.signal(signal.SIGTERM)
        self.receive_until("STATUS=stopped")
        self.assert_ends(node, 0)
        self.assertEqual(re.findall(rb"\b(?:MARK|NOTIFY_SOCKET|WATCHDOG_USEC)=", environment), [b"MARK="])

    def test_a_program_may_keep_systemd_for_itself(self):
        node = self.start("--no-notify-systemd", before=self.listen(), until="children would notify")
        self.stop(node, 0)
        self.assertRaises(TimeoutError, self.receive_until, "", patience=0)

    def test_a_wrong_socket_costs_one_warning(self):
        for address in (f"{self.folder}/none", "vsock:2:1", "/" + "a" * 200):
            node = self.start(before=["env", f"NOTIFY_SOCKET={address}", "WATCHDOG_USEC=soon"])
            self.stop(node, 0)
            self.assertEqual(len(node.said("systemd")), 1, node.lines)


class DeadNodeTest(SystemdCase):
    def test_the_watchdog_starves_when_handlers_have_held_all_workers_for_a_minute(self):
        self.start("--workers=1", "--grain=blocks", before=[*self.listen(), "WATCHDOG_USEC=200000"])
        self.assertIn("WATCHDOG=1", self.receive_until("STATUS=handlers have held all workers", patience=60 + PATIENCE))
        self.assertRaises(TimeoutError, self.receive_until, "WATCHDOG", patience=1)


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # processes.Process leaves its pipes to the garbage collector
