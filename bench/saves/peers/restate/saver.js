// A virtual object that counts its calls, and saves the count in 500 bytes, and a workflow of three steps. The argument is the port.

import http2 from "node:http2";
import * as restate from "@restatedev/restate-sdk";

const kSavedBytes = 500;

const saver = restate.object({
  name: "saver",
  handlers: {
    save: async (context) => {
      const saved = await context.get("bytes", restate.serde.binary);
      const count = (saved === null ? 0 : parseInt(Buffer.from(saved).toString(), 10)) + 1;
      context.set("bytes", Buffer.from(String(count).padEnd(kSavedBytes, "x")), restate.serde.binary);
      return count;
    },
  },
});

const steps = restate.workflow({
  name: "steps",
  handlers: {
    run: async (context) => {
      let count = 0;
      for (const name of ["a", "b", "c"]) count = await context.run(name, () => count + 1);
      return count;
    },
  },
});

// restate.serve() would listen on every interface.
http2.createServer(restate.createEndpointHandler({ services: [saver, steps] })).listen(Number(process.argv[2]), "127.0.0.1");
