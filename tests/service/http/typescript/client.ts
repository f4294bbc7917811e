// A client of node.cc. tsc fails if a line with @ts-expect-error compiles.

import createClient from "openapi-fetch";
import type { paths } from "./api.js";

const api = createClient<paths>({ baseUrl: "http://127.0.0.1:8080" });
const params = { path: { key: "a" } };

const { data: echo, error } = await api.POST("/v1/probe/{key}/Echo", { params, body: { color: "DarkGreen", day: "1990-05-17" } });
if (error) throw error;
console.log(echo.request_id.length, echo.big / 100, echo.real * 2, Object.keys(echo.lists), echo.lines[0].count, echo.color === "Red");
console.log("Card" in echo.payment ? echo.payment.Card.number : "cash");
const { data: todos } = await api.GET("/lists/{key}/todos", { params: { ...params, query: { completed: true } } });
console.log(todos?.[0].title.length);
await api.PATCH("/lists/{key}/todos/{id}", { params: { path: { key: "a", id: 1 } }, body: { completed: true } });
await api.POST("/v1/rooms/{key}", { params, body: { text: "hello" } });

// @ts-expect-error: a misspelt enumerator in a reply
console.log(echo.color === "Redd");
// @ts-expect-error: and in a request
await api.POST("/v1/probe/{key}/Echo", { params, body: { color: "Redd" } });
// @ts-expect-error: a required field is missing
await api.POST("/v1/rooms/{key}", { params, body: {} });
// @ts-expect-error: and so is the body
await api.POST("/v1/rooms/{key}", { params });
// @ts-expect-error: an optional may be null
console.log(echo.maybe + 1);
