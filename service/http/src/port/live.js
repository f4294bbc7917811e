// Lets all tabs of a browser share one event stream, because a browser opens only six connections to a host.
//
//   const stop = quern.live(["carts.alice"], {onEvent: (topic, value) => .., onLost: () => readTheStateAgain()});
//
// This file is also the SharedWorker that holds the stream. Without SharedWorker, a tab has a stream of its own.
"use strict";
(() => {
  const matches = (pattern, topic) => {
    const wanted = pattern.split("."), levels = topic.split(".");
    if (wanted.at(-1) === ">" && levels.length >= wanted.length) levels.length = wanted.length;
    return wanted.length === levels.length && wanted.every((level, i) => level === "*" || level === ">" || level === levels[i]);
  };

  // Keeps one stream for the topics of all listeners. Returns the function that adds the port of a listener.
  function hub(base, token) {
    const listeners = new Map();
    const urlOf = topics => `${base}topics?${new URLSearchParams([...topics.map(t => ["topic", t]), ...(token ? [["access_token", token]] : [])])}`;
    const tellAll = message => listeners.forEach((_, port) => port.postMessage(message));
    let source = null, timer = 0;

    // A refusal concerns only the listeners of that topic. EventSource gives up after any status but 200.
    async function recover() {
      for (const [port, topics] of [...listeners]) {
        const response = await fetch(urlOf(topics), {method: "HEAD"}).catch(() => null);
        if (![400, 401, 403, 404].includes(response?.status)) continue;
        port.postMessage({refused: response.status});
        listeners.delete(port);
      }
      later(1000 + 1000 * Math.random());
    }

    function open() {
      const topics = [...new Set([...listeners.values()].flat())];
      source?.close();
      source = topics.length ? new EventSource(urlOf(topics)) : null;
      if (!source) return;
      source.onopen = () => tellAll({lost: true});
      source.addEventListener("lost", () => tellAll({lost: true}));
      source.onmessage = ({data}) => {
        const event = JSON.parse(data);
        listeners.forEach((own, port) => own.some(pattern => matches(pattern, event.topic)) && port.postMessage({event}));
      };
      source.onerror = ({target}) => {
        tellAll({down: true});
        if (target.readyState === EventSource.CLOSED) recover();
      };
    }

    function later(milliseconds) {
      clearTimeout(timer);
      timer = setTimeout(open, milliseconds);
    }

    return port => {
      port.onmessage = ({data: topics}) => {
        topics.length ? listeners.set(port, topics) : listeners.delete(port);
        later(10);
      };
    };
  }

  if (typeof window === "undefined") {
    const add = hub(new URL(".", location.href).href, self.name);
    self.onconnect = ({ports}) => add(ports[0]);
    return;
  }

  const script = document.currentScript.src, hubs = new Map();
  function connect(token) {
    if (window.SharedWorker && new URL(script).origin === location.origin) return new SharedWorker(script, {name: token}).port;
    if (!hubs.has(token)) hubs.set(token, hub(new URL(".", script).href, token));
    const {port1, port2} = new MessageChannel();
    hubs.get(token)(port1);
    return port2;
  }

  window.quern = {
    live(topics, {onEvent, onLost, onDown, onRefused, token = ""} = {}) {
      const port = connect(token), ended = new AbortController(), options = {signal: ended.signal};
      topics = [topics].flat();
      port.onmessage = ({data}) => {
        if (data.event) onEvent?.(data.event.topic, data.event.value);
        else if (data.lost) onLost?.();
        else if (data.down) onDown?.();
        else onRefused?.(data.refused);
      };
      port.postMessage(topics);
      addEventListener("pagehide", () => port.postMessage([]), options);
      addEventListener("pageshow", ({persisted}) => persisted && port.postMessage(topics), options);
      return () => {
        ended.abort();
        port.onmessage = null;
        port.postMessage([]);
      };
    },
  };
})();
