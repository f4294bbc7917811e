// Routes are in the fragment, "#/grains?kind=cart", so that each view has a link and any prefix of a proxy works.

// Returns "?a=1&b=2" without the fields that are empty, or "" if none is left.
export function queryString(fields) {
  const query = new URLSearchParams(Object.entries(fields).filter(([, value]) => value)).toString();
  return query && `?${query.replaceAll('+', '%20')}`;
}

export const href = (page, fields = {}) => `#/${page}${queryString(fields)}`;

export function parseRoute(hash) {
  const [, page, query] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash);
  return { page: page.replace(/\/$/, '').toLowerCase() || 'overview', fields: Object.fromEntries(new URLSearchParams(query)) };
}

// Returns the link to the page that explains a target, which is KIND/KEY or /PATH.
export const targetHref = (target, node) => (target.startsWith('/') ? href('actors', { target, node }) : href('grains', { target }));
