// A Durable Object that counts its calls, and saves the count in 500 bytes. The path of a request is the key.

const kSavedBytes = 500;

export class Saver {
  constructor(context) {
    this.sql = context.storage.sql;
    this.sql.exec("CREATE TABLE IF NOT EXISTS saved (id INTEGER PRIMARY KEY, bytes TEXT)");
    this.count = parseInt(this.sql.exec("SELECT bytes FROM saved").toArray()[0]?.bytes ?? "0", 10);
  }

  // The output gate holds the response back until the write is committed.
  fetch() {
    const count = String(++this.count);
    this.sql.exec("INSERT OR REPLACE INTO saved VALUES (0, ?)", count.padEnd(kSavedBytes, "x"));
    return new Response(count);
  }
}

export default {
  fetch: (request, environment) => environment.savers.getByName(new URL(request.url).pathname).fetch(request),
};
