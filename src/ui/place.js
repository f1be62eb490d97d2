// Where the user is. The view is the address, so a reload, the button Back and a bookmark all show the same.
import { formatAddress, parseAddress } from './address.js';
import { onForget } from './session.js';

/** {screen, rest, params} */
export let place = parseAddress(location.hash);

const lastParams = new Map([[place.screen, place.params]]); // of each screen, to which its link leads back
const placeListeners = [];
let typedInto = ''; // the parameter that the last navigation has changed by a key

export const onPlace = (f) => placeListeners.push(f);

export function followAddress() {
  place = parseAddress(location.hash);
  typedInto = '';
  lastParams.set(place.screen, place.params);
  placeListeners.forEach((f) => f());
}

export const linkTo = (screen, rest = '') => formatAddress({ screen, rest, params: lastParams.get(screen) });

/** Shows another place in the stead of the present one, to which Back then does not lead. */
export function replacePlace(address) {
  history.replaceState(null, '', address);
  followAddress();
}

/** Changes parameters of the view. `typed` names one that changes with each key, which is one step for Back. */
export function navigate(params, typed = '') {
  const address = formatAddress({ ...place, params: { ...place.params, ...params } });
  if (address !== formatAddress(place)) {
    history[typed && typed === typedInto ? 'replaceState' : 'pushState'](null, '', address);
    followAddress();
    typedInto = typed;
  }
}

/** The handler for the input of a search field, whose text is the parameter q. */
export const searchFor = (event) => navigate({ q: event.target.value }, 'q');

onForget(() => lastParams.clear());
