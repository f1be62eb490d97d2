/* tessera cert install CHAIN [KEY] | --remove
 *
 * The leader judges the files, first in a dry run, so that the operator can be asked before any
 * client is locked out. The command ends when each running host says that it has followed. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/change.h"
#include "cli/cli.h"
#include "cli/cluster/commands.h"
#include "cli/terminal/progress.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/cert_file.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/pem_blocks.h"

enum { FILE_MAX = 1024 * 1024, FOLLOW_MS = 60 * 1000, LOOK_MS = 200 };

static const char path_certs[] = "/v1/certs", path_installed[] = "/v1/certs/installed";

/* Prints a sentence around a list of hosts or of a certificate's names, unless that is empty. */
static bool print_list(FILE *out, const char *before, const json_t *names, const char *after)
{
    size_t count = json_array_size(names);
    for (size_t i = 0; i < count; i++) {
        (void)fprintf(out, "%s%s%s", i == 0 ? before : ", ", cert_names_at(names, i),
                      i + 1 == count ? after : "");
    }
    return count > 0;
}

/* --- waiting for the hosts ------------------------------------------------------------------ */

static bool is_followed(const json_t *installed, const json_t *wanted)
{
    return strcmp(json_str_or(json_obj(installed, "certificate"), "fingerprint", ""),
                  json_str_or(wanted, "fingerprint", "")) == 0 &&
           json_array_size(json_arr(installed, "waits_for")) == 0;
}

static void print_outcome(const json_t *installed)
{
    const json_t *cert = json_obj(installed, "certificate");
    if (cert == NULL) {
        (void)puts("The installed certificate was removed.");
        return;
    }
    print_list(stdout, "The certificate is installed for ", json_arr(cert, "names"), ".\n");
    (void)printf("It expires on %.10s.\n", json_str_or(cert, "until", "?"));
    if (json_str(cert, "chain_issuer") != NULL) {
        (void)printf("Clients must trust \"%s\". If that is an intermediate authority,\n"
                     "append its certificate to the chain, and install that again.\n",
                     json_str(cert, "chain_issuer"));
    }
    print_list(stdout, "These hosts get it when they are back: ", json_arr(installed, "away"),
               "\n");
    print_list(stdout, "These hosts present their api_cert_file instead: ",
               json_arr(installed, "overridden_by"), "\n");
}

/* @wanted: the certificate that was stored, or NULL. */
static int follow(struct cli *cli, const json_t *wanted)
{
    for (uint64_t began = clock_now_ms();; progress_wait(LOOK_MS)) {
        json_auto_t *all = NULL;
        int rv = cli_call(cli, "GET", path_certs, NULL, &all);
        if (rv != CLI_OK) {
            (void)fputs("tessera: the change was stored, but this command cannot see whether the "
                        "hosts have followed. It may need the other authority itself now\n",
                        stderr);
            return rv;
        }
        const json_t *installed = json_obj(all, "installed");
        if (is_followed(installed, wanted)) {
            if (cli->json) {
                print_json(installed);
            } else if (!cli->quiet) {
                print_outcome(installed);
            }
            return CLI_OK;
        }
        if (clock_now_ms() - began > FOLLOW_MS) {
            (void)fputs("tessera: the change was stored, but not all hosts have followed", stderr);
            print_list(stderr, ". See the log of ", json_arr(installed, "waits_for"), "");
            (void)fputc('\n', stderr);
            return CLI_FAILED;
        }
    }
}

/* --- reading the files ---------------------------------------------------------------------- */

/* The binary formats are all a sequence in ASN.1, and differ in what comes first in it. */
static const struct binary_format {
    const char *first;
    size_t first_size;
    const char *name, *command, *hint;
} binary_formats[] = {
    {"\x02\x01\x03", 3, "a PFX file (PKCS#12)", "pkcs12 -nodes",
     " If openssl calls its algorithm unsupported, add -legacy."},
    {"\x06\x09", 2, "a PKCS#7 bundle", "pkcs7 -inform der -print_certs", ""},
    {"\x30\x82", 2, "a certificate in DER format", "x509 -inform der", ""},
    {"\x30\x81", 2, "a certificate in DER format", "x509 -inform der", ""},
    {"\x02\x01", 2, "a key in DER format", "pkey -inform der", ""},
};

static const struct binary_format *binary_format_of(const struct buf *file)
{
    const unsigned char *data = (const unsigned char *)file->data;
    if (file->size < 16 || data[0] != 0x30 || data[1] > 0x84) {
        return NULL;
    }
    size_t head = data[1] > 0x80 ? 2 + data[1] - 0x80U : 2;
    for (size_t i = 0; i < array_len(binary_formats); i++) {
        if (memcmp(data + head, binary_formats[i].first, binary_formats[i].first_size) == 0) {
            return &binary_formats[i];
        }
    }
    return NULL;
}

static void refuse_format(const char *path, const struct binary_format *format)
{
    if (format == NULL) {
        (void)fprintf(stderr, "tessera: %s is not in PEM format: convert it with openssl\n", path);
        return;
    }
    buf_auto_t word = {0};
    if (quote_word(&word, user_file_is_standard(path) ? "FILE" : path) != 0) {
        tsr_out_of_memory();
    }
    (void)fprintf(stderr,
                  "tessera: %s is not in PEM format, but %s. Convert it with `openssl %s -in %s "
                  "-out %s.pem`, and install that file.%s\n",
                  path, format->name, format->command, word.data, word.data, format->hint);
}

/* Comments may be in any encoding, but JSON is UTF-8. So only the blocks are sent, unless one
 * cannot be read: the leader judges whether clients need it, and names it by its line. */
static bool prepare(const char *path, const char *text, struct buf *out)
{
    struct pem_blocks blocks = {.at = text};
    struct cert_facts facts;
    if (cert_chain_outline(text, &facts, NULL) == TSR_ENOMEM) {
        tsr_out_of_memory();
    }
    bool whole = facts.unread[0] == '\0';
    if (!whole && !utf8_valid(text, strlen(text))) {
        (void)fprintf(stderr, "tessera: %s is refused: %s\n", path, facts.unread);
        return false;
    }
    (void)buf_append_str(out, whole ? "" : text);
    for (struct pem_block block; whole && pem_blocks_next(&blocks, &block);) {
        pem_blocks_append(&block, out);
    }
    if (out->failed) {
        tsr_out_of_memory();
    }
    if (!utf8_valid(out->data, out->size)) {
        (void)fprintf(stderr, "tessera: %s is refused: its key is damaged\n", path);
        return false;
    }
    return true;
}

static bool add_file(json_t *body, const char *member, const char *path)
{
    buf_auto_t file = {0}, text = {0};
    int error = user_file_load(path, FILE_MAX, &file);
    if (error != 0) {
        user_file_complain(path, error);
        return false;
    }
    const struct binary_format *format = binary_format_of(&file);
    if (file.size > 0) {
        pem_blocks_string(file.data, file.size);
    }
    if (file.size == 0 || format != NULL || strstr(file.data, "-----BEGIN ") == NULL) {
        refuse_format(path, format);
        return false;
    }
    return prepare(path, file.data, &text) && json_set_str(body, member, text.data) == 0;
}

/* --- installing and removing ---------------------------------------------------------------- */

static bool warn_of_dropped(const struct cli *cli, const json_t *names)
{
    return print_list(
        change_preview(cli), "The hosts will present their own certificates for ", names,
        ".\nClients that trust only the installed certificate's authority will fail there.\n");
}

static bool warn_of_browsers(const char *chain)
{
    struct cert_facts facts;
    if (cert_chain_outline(chain, &facts, NULL) != 0 || facts.no_browser_key == NULL) {
        return false;
    }
    (void)fprintf(stderr,
                  "tessera: warning: browsers such as Chrome refuse this kind of key (%s), so they "
                  "cannot open the web UI or a link. Have a certificate made with RSA, or with the "
                  "curve P-256 or P-384\n",
                  facts.no_browser_key);
    return true;
}

struct installation {
    json_t *body;   /* of the request */
    json_t *change; /* what the host has said to its dry run */
};

static int select_certificate(struct change *c)
{
    struct installation *i = c->arg;
    json_decref(i->change);
    i->change = NULL;
    int rv = outcome_call(c->cli, NULL, "PUT", path_installed, i->body, &i->change);
    json_t *facts = json_pack("[O?,O?]", json_arr(i->change, "names_taken_over"),
                              json_arr(i->change, "names_dropped"));
    change_add(c, "", NULL, facts, "the certificate");
    return rv;
}

static void show_change(struct change *c)
{
    const struct installation *i = c->arg;
    /* OpenStack's clients accept such a key, so a timer that renews it must go on. */
    bool odd_key = warn_of_browsers(json_str(i->body, "certificate"));
    bool taken =
        print_list(change_preview(c->cli), "Today the cluster's own authority serves ",
                   json_arr(i->change, "names_taken_over"),
                   ".\nClients that connect there will need the CA of the new certificate.\n");
    bool dropped = warn_of_dropped(c->cli, json_arr(i->change, "names_dropped"));
    const char *warning = json_str(json_obj(i->change, "certificate"), "warning");
    if (warning != NULL) {
        (void)fprintf(change_preview(c->cli), "The certificate has a fault: %s.\n", warning);
    }
    bool harms = taken || dropped || warning != NULL;
    if (harms || odd_key) {
        change_question(c, harms ? CHANGE_NEEDS_YES : CHANGE_ASKS_PERSON,
                        "This installs the certificate of %s on all hosts.", c->cli->argv[0]);
    }
}

static int send_certificate(struct change *c, json_t *record)
{
    const struct installation *i = c->arg;
    (void)record;
    json_set_bool(i->body, "dry_run", false);
    return change_call(c, "PUT", path_installed, i->body, NULL);
}

/* A timer renews with --quiet, and its log must have these too. They come before the wait, because
 * this command may itself lose the hosts to another CA. */
static void tell_side_effects(const struct cli *cli, const json_t *change)
{
    if (json_str(change, "left_out") != NULL) {
        (void)fprintf(stderr, "tessera: warning: the chain works without a part of %s, but %s\n",
                      cli->argv[0], json_str(change, "left_out"));
    }
    const char *authority = json_str(change, "authority"), *old = json_str(change, "old_authority");
    bool talks = !cli->json && !cli->quiet;
    bool told_later = talks && json_str(json_obj(change, "certificate"), "chain_issuer") != NULL;
    if (authority != NULL && old != NULL) {
        (void)fprintf(talks ? stdout : stderr,
                      "The chain now leads to another CA. Clients must trust \"%s\", and until now "
                      "it was \"%s\".\n",
                      authority, old);
    } else if (authority != NULL && talks && !told_later) {
        (void)printf("It has another issuer. Clients must trust \"%s\", as before.\n", authority);
    }
}

static int install(struct cli *cli, bool yes)
{
    static const struct change_verb verb = {.done = "installed",
                                            .select = select_certificate,
                                            .show = show_change,
                                            .act = send_certificate};
    json_auto_t *body = json_pack("{s:b}", "dry_run", true);
    if (!add_file(body, "certificate", cli->argv[0])) {
        return CLI_FAILED;
    }
    if (cli->argc == 1) {
        (void)json_object_set(body, "private_key", json_object_get(body, "certificate"));
    } else if (!add_file(body, "private_key", cli->argv[1])) {
        return CLI_FAILED;
    }
    struct installation installation = {.body = body};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &installation, .yes = yes};
    int rv = change_run(&c);
    json_auto_t *change = installation.change;
    if (rv != CLI_OK) {
        return rv;
    }
    tell_side_effects(cli, change);
    return follow(cli, json_obj(change, "certificate"));
}

static int select_installed(struct change *c)
{
    json_auto_t *all = NULL;
    int rv = cli_call(c->cli, "GET", path_certs, NULL, &all);
    if (rv != CLI_OK) {
        return rv;
    }
    const json_t *cert = json_obj(json_obj(all, "installed"), "certificate");
    const json_t *names = json_arr(cert, "names");
    if (json_array_size(names) == 0) {
        (void)fputs("tessera: no certificate is installed\n", stderr);
        return CLI_FAILED;
    }
    if (c->shown == NULL) {
        (void)warn_of_dropped(c->cli, names);
    }
    change_add(c, "", NULL, json_incref(json_object_get(cert, "fingerprint")), "the certificate");
    change_question(c, CHANGE_NEEDS_YES, "This removes the certificate for %s from all hosts.",
                    cert_names_at(names, 0));
    return CLI_OK;
}

static int remove_installed(struct change *c, json_t *record)
{
    (void)record;
    return change_call(c, "DELETE", path_installed, NULL, NULL);
}

static int uninstall(struct cli *cli, bool yes)
{
    static const struct change_verb verb = {
        .done = "removed", .select = select_installed, .act = remove_installed};
    change_auto_t c = {.cli = cli, .verb = &verb, .yes = yes};
    int rv = change_run(&c);
    return rv != CLI_OK ? rv : follow(cli, NULL);
}

int cmd_cert_install(struct cli *cli)
{
    bool removes = cli_flag(cli, "--remove"), yes = cli_flag(cli, "--yes");
    if (removes ? cli->argc != 0 : cli->argc < 1 || cli->argc > 2) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    return removes ? uninstall(cli, yes) : install(cli, yes);
}
