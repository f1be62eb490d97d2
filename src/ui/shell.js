// The lines with which a user logs in at a shell.

/** One word for sh, bash and zsh, whatever is in it. */
export const sh = (word) => `'${word.replaceAll("'", `'\\''`)}'`;
/** One for PowerShell, where typographic quotes end a text too. */
export const ps = (word) => `'${word.replace(/['‘’‚‛]/g, '$&$&')}'`;

export const CA_FILE = 'tessera-ca.pem';

const variablesOf = ({ auth, region, user, project }) => [
  ['OS_AUTH_URL', auth],
  ['OS_IDENTITY_API_VERSION', '3'],
  ['OS_REGION_NAME', region],
  ['OS_USER_DOMAIN_NAME', user.domain.name],
  ['OS_USERNAME', user.name],
  ...(project
    ? [
        ['OS_PROJECT_DOMAIN_NAME', project.domain.name],
        ['OS_PROJECT_NAME', project.name],
      ]
    : []),
];

/** Clients prefer an ID to a name, so what an earlier RC file has left would win. */
const STALE = [
  'TOKEN AUTH_TYPE SYSTEM_SCOPE TRUST_ID USER_ID USER_DOMAIN_ID',
  'PROJECT_ID PROJECT_NAME PROJECT_DOMAIN_ID PROJECT_DOMAIN_NAME',
  'DOMAIN_ID DOMAIN_NAME DEFAULT_DOMAIN_ID TENANT_ID TENANT_NAME',
  'APPLICATION_CREDENTIAL_ID APPLICATION_CREDENTIAL_SECRET',
].map((line) => line.split(' ').map((name) => `OS_${name}`));
export const UNSET_LINES = STALE.map((names) => `unset ${names.join(' ')}`);

// OS_CACERT replaces all that a client trusts, but an external Keystone has another authority than Tessera. So these
// lines join Tessera's with those that the client trusts already. Pasting them twice adds nothing.
const TRUST_SH = {
  alone: [`export OS_CACERT="$HOME/Downloads/${CA_FILE}"`],
  joined: [
    'cas=$({ for f in "${OS_CACERT-}" "${REQUESTS_CA_BUNDLE-}" "${SSL_CERT_FILE-}" \\',
    '  /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt \\',
    '  /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do test -f "$f" && cat "$f" && echo; done',
    `  cat "$HOME/Downloads/${CA_FILE}"; } |`,
    `  awk '/BEGIN/ {c = ""} {c = c $0 "\\n"} /END CERT/ && seen[c]++ == 0 {printf "%s", c}')`,
    'export OS_CACERT="$HOME/.tessera-cas.pem"; printf \'%s\\n\' "$cas" > "$OS_CACERT"',
  ],
};
const TRUST_PS = {
  alone: [`$env:OS_CACERT = "$HOME\\Downloads\\${CA_FILE}"`],
  joined: [
    "$cas = @(Get-ChildItem Cert:\\CurrentUser\\Root | ForEach-Object { '-----BEGIN CERTIFICATE-----',",
    "  [Convert]::ToBase64String($_.RawData, 'InsertLineBreaks'), '-----END CERTIFICATE-----' })",
    `$cas += $env:OS_CACERT, $env:REQUESTS_CA_BUNDLE, "$HOME\\Downloads\\${CA_FILE}" |`,
    '  Where-Object { $_ } | ForEach-Object { Get-Content $_ }',
    '$env:OS_CACERT = "$HOME\\tessera-cas.pem"; Set-Content -Encoding Ascii $env:OS_CACERT $cas',
  ],
};

/** `trust` is '' if clients need no CA of the cluster, and otherwise 'alone' or 'joined'. */
export const shLogin = (login, trust) => [
  ...UNSET_LINES,
  ...variablesOf(login).map(([name, value]) => `export ${name}=${sh(value)}`),
  ...(TRUST_SH[trust] ?? []),
  `printf 'Password: '; IFS= read -rs OS_PASSWORD; export OS_PASSWORD; echo`,
];

export const psLogin = (login, trust) => [
  ...STALE.map((names) => `${names.map((name) => `$env:${name} = `).join('')}$null`),
  ...variablesOf(login).map(([name, value]) => `$env:${name} = ${ps(value)}`),
  ...(TRUST_PS[trust] ?? []),
  `$env:OS_PASSWORD = [Net.NetworkCredential]::new('', (Read-Host 'Password' -AsSecureString)).Password`,
];
