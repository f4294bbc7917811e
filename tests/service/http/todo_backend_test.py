"""The API of todobackend.com, written from its description, on the routes of routes.cc."""

import json
import unittest
import urllib.parse

from nodes import NodeTest

PAGE = "https://www.todobackend.com"


class TodoBackendTest(NodeTest):
    def setUp(self):
        super().setUp()
        self.node = self.start(http_cors_origins="*").serving()
        self.root = f"http://{self.node.address}/lists/all/todos"

    def send(self, method, url, body=None):
        """Asks first, as a page of another origin does."""
        path = urllib.parse.urlsplit(url)._replace(scheme="", netloc="").geturl()
        question = {"Origin": PAGE, "Access-Control-Request-Method": method, "Access-Control-Request-Headers": "content-type"}
        self.assertIn(method, self.node.fetch(path, "OPTIONS", headers=question)[2]["Access-Control-Allow-Methods"])
        status, answer, headers = self.node.fetch(path, method, body and json.dumps(body), {"Origin": PAGE, "Content-Type": "application/json"})
        self.assertEqual((status // 100, headers["Access-Control-Allow-Origin"]), (2, "*"), answer)
        return json.loads(answer) if answer else None

    def test_a_new_todo_is_listed_and_has_a_url(self):
        self.assertEqual(self.send("GET", self.root), [])

        todo = self.send("POST", self.root, {"title": "walk the dog"})

        self.assertEqual((todo["title"], todo["completed"]), ("walk the dog", False))
        self.assertEqual(self.send("GET", self.root), [todo])
        self.assertEqual(self.send("GET", todo["url"]), todo)

    def test_a_patch_changes_only_its_fields(self):
        todo = self.send("POST", self.root, {"title": "a", "order": 10})

        for change in {"title": "b"}, {"completed": True}, {"order": 95}:
            todo |= change
            self.assertEqual(self.send("PATCH", todo["url"], change), todo)
            self.assertEqual(self.send("GET", self.root), [todo])

    def test_one_todo_or_all_are_deleted(self):
        first, second, _ = (self.send("POST", self.root, {"title": title}) for title in "abc")

        self.send("DELETE", second["url"])
        self.assertEqual([todo["title"] for todo in self.send("GET", self.root)], ["a", "c"])
        self.send("DELETE", self.root)

        self.assertEqual(self.send("GET", self.root), [])
        self.assertEqual(self.node.fetch(urllib.parse.urlsplit(first["url"]).path)[0], 404)


if __name__ == "__main__":
    unittest.main()
