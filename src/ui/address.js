// The address of a view: #/SCREEN/REST?PARAMETERS, such as #/images/ID?list=hidden&q=debian.

/** What an address says, also one that was typed wrongly. */
export function decoded(address) {
  try {
    return decodeURIComponent(address);
  } catch { // eslint-disable-line no-restricted-syntax
    return address;
  }
}

/** {screen, rest, params} */
export function parseAddress(hash) {
  const [path, ...query] = hash.replace(/^#\/?/, '').split('?');
  const [screen, ...rest] = path.split('/');
  const params = Object.fromEntries(new URLSearchParams(query.join('?')));
  return { screen: screen || 'images', rest: decoded(rest.join('/')), params };
}

/** Empty parameters are left out. */
export function formatAddress({ screen, rest = '', params = {} }) {
  const query = new URLSearchParams(Object.entries(params).filter(([, value]) => value)).toString();
  return `#/${screen}${rest && `/${encodeURIComponent(rest)}`}${query && `?${query}`}`;
}

/** The value if it is one of those that are allowed, and otherwise `usual`. Anybody can type an address. */
export const oneOf = (value, allowed, usual = '') => (allowed.includes(value) ? value : usual);
