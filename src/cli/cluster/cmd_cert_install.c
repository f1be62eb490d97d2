/* tessera cert install CHAIN [KEY] | --remove
 *
 * The leader judges the files, first in a dry run, so that the operator can be asked before any
 * client is locked out. The command ends when each running host says that it has followed. */
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/cluster/commands.h"
#include "cli/terminal/confirm.h"
#include "cli/terminal/progress.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/clock.h"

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

/* --- installing and removing ---------------------------------------------------------------- */

static bool add_file(json_t *body, const char *member, const char *path)
{
    buf_auto_t text = {0};
    int error = user_file_load(path, FILE_MAX, &text);
    if (error != 0) {
        user_file_complain(path, error);
        return false;
    }
    const char *pem = text.size > 0 ? strstr(text.data, "-----BEGIN ") : NULL;
    if (pem == NULL || !utf8_valid(pem, strlen(pem))) {
        (void)fprintf(stderr, "tessera: %s is not in PEM format: convert it with openssl\n", path);
        return false;
    }
    return json_set_str(body, member, pem) == 0;
}

static bool warn_of_dropped(const json_t *names)
{
    return print_list(
        cli_confirm_stream(), "The hosts will present their own certificates for ", names,
        ".\nClients that trust only the installed certificate's authority will fail there.\n");
}

static int confirm_change(const json_t *change, bool yes)
{
    bool taken =
        print_list(cli_confirm_stream(), "Today the cluster's own authority serves ",
                   json_arr(change, "names_taken_over"),
                   ".\nClients that connect there will need the CA of the new certificate.\n");
    bool dropped = warn_of_dropped(json_arr(change, "names_dropped"));
    const char *warning = json_str(json_obj(change, "certificate"), "warning");
    if (warning != NULL) {
        (void)fprintf(cli_confirm_stream(), "The certificate has a fault: %s.\n", warning);
    }
    return taken || dropped || warning != NULL ? cli_confirm(yes) : CLI_OK;
}

static int install(struct cli *cli, bool yes)
{
    json_auto_t *body = json_pack("{s:b}", "dry_run", true), *change = NULL;
    if (!add_file(body, "certificate", cli->argv[0])) {
        return CLI_FAILED;
    }
    if (cli->argc == 1) {
        (void)json_object_set(body, "private_key", json_object_get(body, "certificate"));
    } else if (!add_file(body, "private_key", cli->argv[1])) {
        return CLI_FAILED;
    }
    int rv = cli_call(cli, "PUT", path_installed, body, &change);
    if (rv != CLI_OK || (rv = confirm_change(change, yes)) != CLI_OK) {
        return rv;
    }
    json_set_bool(body, "dry_run", false);
    rv = cli_call(cli, "PUT", path_installed, body, NULL);
    return rv != CLI_OK ? rv : follow(cli, json_obj(change, "certificate"));
}

static int uninstall(struct cli *cli, bool yes)
{
    json_auto_t *all = NULL;
    int rv = cli_call(cli, "GET", path_certs, NULL, &all);
    if (rv != CLI_OK) {
        return rv;
    }
    const json_t *cert = json_obj(json_obj(all, "installed"), "certificate");
    if (!warn_of_dropped(json_arr(cert, "names"))) {
        (void)fputs("tessera: no certificate is installed\n", stderr);
        return CLI_FAILED;
    }
    rv = cli_confirm(yes);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_call(cli, "DELETE", path_installed, NULL, NULL);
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
