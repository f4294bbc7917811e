// Lays out the wait-for graph on a grid: a waiter stands to the left of what it waits for. This is the layered drawing of
// Sugiyama, Tagawa and Toda, without its search for fewer crossings, because most components are chains, trees or rings.

// Grains have one name in the whole cluster; the path of an actor is unique only on its node.
const idOf = (target, node) => (target.startsWith('/') ? `${node} ${target}` : target);

// Returns {vertices, edges, columns, rows} for the waits of the API. A vertex is {id, target, title, node, column, row,
// inCycle}, and an edge is {from, to, wait, isBack}. Components with a cycle come first. The order of the waits has
// no influence.
export function layOut(waits) {
  const vertices = new Map();
  const vertexOf = (target, node) => {
    const id = idOf(target, node);
    if (!vertices.has(id)) vertices.set(id, { id, target, node, column: 0, row: 0, inCycle: false, outgoing: [], incoming: [] });
    return vertices.get(id);
  };
  const edges = [];
  const order = (wait) => `${wait.in_cycle ? 0 : 1} ${idOf(wait.target, wait.node)} ${wait.waits_for}`;
  for (const wait of waits.filter((one) => one.waits_for).sort((a, b) => order(a).localeCompare(order(b)))) {
    const from = Object.assign(vertexOf(wait.target, wait.node), { node: wait.node });
    const to = vertexOf(wait.waits_for, wait.waits_for.startsWith('/') ? wait.waits_for_node || wait.node : '');
    from.title ||= wait.title;
    to.title ||= wait.waits_for_title;
    from.inCycle ||= wait.in_cycle;
    if (from.outgoing.some((edge) => edge.to === to)) continue;
    const edge = { from, to, wait, isBack: false };
    for (const list of [edges, from.outgoing, to.incoming]) list.push(edge);
  }

  let rows = 0;
  const placed = new Set();
  for (const vertex of vertices.values()) {
    if (placed.has(vertex)) continue;
    const component = componentOf(vertex);
    for (const member of component) placed.add(member);
    rows += place(component, rows);
  }
  const all = [...vertices.values()];
  return { vertices: all, edges, rows, columns: Math.max(0, ...all.map((vertex) => vertex.column + 1)) };
}

function componentOf(start) {
  const found = new Set([start]);
  for (const vertex of found) {
    for (const edge of [...vertex.outgoing, ...vertex.incoming]) found.add(edge.from).add(edge.to);
  }
  return found;
}

// Sets the columns and rows of one component, and returns the number of its rows.
function place(component, firstRow) {
  const heights = new Map(); // the longest path to the right; null while the search is below the vertex
  const visit = (vertex) => {
    if (heights.has(vertex)) return heights.get(vertex);
    heights.set(vertex, null);
    let height = 0;
    for (const edge of vertex.outgoing) {
      const next = visit(edge.to);
      if (next === null) edge.isBack = true;
      else height = Math.max(height, next + 1);
    }
    heights.set(vertex, height);
    return height;
  };
  const highest = Math.max(...[...component].map(visit));
  const filled = new Array(highest + 1).fill(0);
  for (const vertex of [...component].sort((a, b) => b.inCycle - a.inCycle)) {
    vertex.column = highest - heights.get(vertex);
    vertex.row = firstRow + filled[vertex.column]++;
  }
  return Math.max(...filled);
}
