// The subjects by which the page Settings groups the settings.

/** What operators set first, in this order. */
const USUAL = ['virtual_ip', 'public_endpoint', 'replicas', 'write_replicas', 'delete_delay', 'survivor_serves', 'image_size_cap', 'import_hosts_allowed', 'webhook_url', 'token_life_ms'];

/** Any other setting belongs to the first subject that matches its name. */
const SUBJECTS = [
  ['Replicas and repair', /replicas|^(repair|scrub|verify|chunk)_/],
  ['Uploads and formats', /^(upload|stage|raw|nova|disk_format)_|^disk_formats|^allow_cut_off/],
  ['Imports', /^import_|^glance_regions/],
  ['Locations and Ceph', /^(locations|show|ceph|store)_/],
  ['Limits', /_quota$|limit_|^json_body_max/],
  ['Logins and access', /^(identity|keystone_|token_|join_token_|public_scope)/],
  ['Addresses and proxies', /_endpoint$|^(region|trusted_proxies|cors_origins)/],
  ['Failures and quorum', /^(election|heartbeat|suspect|down|stale|read)_/],
  ['Webhooks', /^webhook_/],
  ['Other settings', /./],
];

/** [[subject, settings]], without the subjects that have none of these settings. */
export function bySubject(settings) {
  const usual = USUAL.flatMap((name) => settings.filter((s) => s.name === name));
  const others = settings.filter((s) => !usual.includes(s));
  const subjectOf = (s) => SUBJECTS.find(([, pattern]) => pattern.test(s.name))[0];
  return [['Usual settings', usual], ...SUBJECTS.map(([subject]) => [subject, others.filter((s) => subjectOf(s) === subject)])].filter(([, found]) => found.length);
}
