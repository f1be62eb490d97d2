// What went wrong, in the words of the service that refused, and what helps on this page.

/** What went wrong, in a sentence, what helps, and the id that the host's log has. */
export class Failure extends Error {
  constructor(message, { help = '', status = 0, id = '', reason = '' } = {}) {
    super(message);
    this.help = help;
    this.status = status;
    this.id = id;
    this.reason = reason; // the service's word for programs, which never read the message
  }
}

/** The value of a JSON text, or null if it is none. */
export function parsed(text) {
  try {
    return JSON.parse(text);
  } catch { // eslint-disable-line no-restricted-syntax
    return null;
  }
}

const LOSE_IMAGES = '. To give that data up, use the command “tessera host remove” with --lose-images';

/** The hosts' advice names options of the command and fields of the API. The page has its own controls for them. */
export const PAGE_WORDS = [
  ['Name one with --disk, or with "disk" in an import', 'Name the disk that you want'],
  [', as the option --convert qcow2 of an upload does', ' to qcow2, say with qemu-img, and upload that'],
  ['again with --disk-format', 'again with the format'],
  [', or remove it with --lose-images', LOSE_IMAGES],
  [', or remove the host with --lose-images', LOSE_IMAGES],
  ['at checksum_url', 'at the URL of the checksums'],
  ['checksum_url', 'The URL of the checksums'],
];

export const inPageWords = (text) => PAGE_WORDS.reduce((said, [theirs, ours]) => said.replaceAll(theirs, ours), text);

const MAKE_ORDINARY =
  'Make one ordinary file of the disk, say with “qemu-img convert -O qcow2 OLD NEW”, and upload that.';

const HELP_BY_REASON = {
  unsafe: MAKE_ORDINARY,
  vmdk_part: MAKE_ORDINARY,
  incomplete: 'The file is probably incomplete. Download or copy it again, and upload that.',
  no_leader: 'It works again as soon as the hosts have a quorum. Nothing was changed.',
};

/** A 503 has many causes, such as Keystone, so only its message can name one. */
const HELP_BY_STATUS = {
  403: 'Somebody with more rights has to do this.',
  409: 'Look at its present state, then try again.',
  413: 'Delete images that nobody needs, and purge them if they are kept. Or ask an administrator for more room.',
  415: 'Choose the format that the file has, or another file.',
  429: 'Wait a little, then try again.',
  500: 'Try again; if it stays so, give the request id to an administrator.',
  503: 'Try again when that is over.',
};

const PROXY_REFUSES = 'A proxy between this browser and the library refuses so large a request.';

/** From {status, text, headers}: what the service said, and what helps. */
export function failure({ status, text, headers }) {
  const body = parsed(text);
  const said = body ? (body.error?.message ?? body.message) : status === 413 && PROXY_REFUSES;
  const reason = body?.error?.reason ?? '';
  const wait = status === 429 && headers.get('Retry-After');
  const help = HELP_BY_REASON[reason] ?? (wait > 1 ? `Try again in ${wait} s.` : HELP_BY_STATUS[status]);
  const id = headers.get('x-openstack-request-id') ?? '';
  const error = new Failure(said || `The service answered with ${status}.`, { status, reason, help, id });
  return Object.assign(error, { body });
}

/** Why the hosts have refused an upload in pieces, by its record. */
export function refusalIn({ error: message, error_reason: reason, error_status: status }) {
  const error = { message: message ?? 'The library refused the data.', reason };
  return failure({ status: status ?? 500, text: JSON.stringify({ error }), headers: new Headers() });
}

/** Another sentence for the same refusal. */
export const reworded = (error, message, help = '') => new Failure(message, { ...error, help });

/** For promise.catch(): null in the place of what does not exist. */
export const unlessGone = (error) => (error.status === 404 ? null : Promise.reject(error));

/** For promise.catch(): the identity service tells of a name that is taken in Keystone's words about conflicts. */
export const ifTaken = (kind, name) => (error) =>
  Promise.reject(error.status === 409 ? reworded(error, `There is already a ${kind} named “${name}”.`) : error);

const WRONG = {
  password: 'The user name, the password or the domain is wrong.',
  token: 'The token is wrong, or it has ended.',
  credential: 'The ID or the secret is wrong.',
};

/** Why a login was refused. Keystone names causes such as an expired password, but has one sentence for wrong input. */
export function loginFailure(error, way) {
  const factors = error.body?.required_auth_methods;
  if (factors) {
    const rules = factors.map((methods) => methods.join(' and ')).join(', or ');
    const help = 'Get a token with “openstack token issue”, and choose “Use a token” here.';
    return reworded(error, `Your account needs a second factor (${rules}), for which this page cannot ask.`, help);
  }
  const namesCause = error.body?.error?.message && !error.message.includes('requires authentication');
  if (error.status === 401 && namesCause && way !== 'token') {
    const help = 'Change it in your cloud’s dashboard, or ask an administrator for a new one.';
    return error.message.includes('password is expired') ? reworded(error, error.message, help) : error;
  }
  return error.status === 401 || (error.status === 404 && way !== 'password') ? reworded(error, WRONG[way]) : error;
}
