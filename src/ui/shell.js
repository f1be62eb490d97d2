// The lines with which a user logs in at a shell.

/** One word for sh, bash and zsh, whatever is in it. */
export const sh = (word) => `'${word.replaceAll("'", `'\\''`)}'`;
/** One for PowerShell, where typographic quotes end a text too. */
export const ps = (word) => `'${word.replace(/['‘’‚‛]/g, '$&$&')}'`;

export const CA_FILE = 'tessera-ca.pem';

/** What an earlier login has left would win. The build takes these lines from login_variables.h. */
const UNSET_LINES = `@UNSET@`.trim().split('\n');

const serviceOf = ({ auth, region }) => [
  ['OS_AUTH_URL', auth],
  ['OS_IDENTITY_API_VERSION', '3'],
  ['OS_REGION_NAME', region],
];

const userOf = ({ user, project }) => [
  ['OS_USER_DOMAIN_NAME', user.domain.name],
  ['OS_USERNAME', user.name],
  ...(project
    ? [
        ['OS_PROJECT_DOMAIN_NAME', project.domain.name],
        ['OS_PROJECT_NAME', project.name],
      ]
    : []),
];

const credentialOf = ({ id, secret }) => [
  ['OS_AUTH_TYPE', 'v3applicationcredential'],
  ['OS_APPLICATION_CREDENTIAL_ID', id],
  ['OS_APPLICATION_CREDENTIAL_SECRET', secret],
];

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
const shLines = (login, who, trust) => [
  ...UNSET_LINES,
  ...[...serviceOf(login), ...who].map(([name, value]) => `export ${name}=${sh(value)}`),
  ...(TRUST_SH[trust] ?? []),
];

export const shCredential = (login, credential, trust) => shLines(login, credentialOf(credential), trust);

export const shLogin = (login, trust) => [
  ...shLines(login, userOf(login), trust),
  `printf 'Password: '; IFS= read -rs OS_PASSWORD; export OS_PASSWORD; echo`,
];

export const psLogin = (login, trust) => [
  ...UNSET_LINES.map((line) => `${line.split(' ').slice(1).map((name) => `$env:${name} = `).join('')}$null`),
  ...[...serviceOf(login), ...userOf(login)].map(([name, value]) => `$env:${name} = ${ps(value)}`),
  ...(TRUST_PS[trust] ?? []),
  `$env:OS_PASSWORD = [Net.NetworkCredential]::new('', (Read-Host 'Password' -AsSecureString)).Password`,
];
