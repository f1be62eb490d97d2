/* tessera openrc [--project P] [--user U] [--interface I] */
#include <stdio.h>
#include <stdlib.h>

#include "cli/cli.h"
#include "cli/login/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/cert_file.h"

enum { CA_FILE_MAX = 4 * 1024 * 1024 };

/* A value of the query; nothing for NULL. */
static void put(char **path, const char *name, const char *value)
{
    char *longer = NULL;
    char_auto_t *encoded = value != NULL ? connection_encode(value) : NULL;
    if (encoded == NULL) {
        return;
    }
    tsr_assert(asprintf(&longer, "%s&%s=%s", *path, name, encoded) >= 0);
    free(*path);
    *path = longer;
}

static void put_ca_file(const char *path)
{
    buf_auto_t line = {0};
    tsr_assert(quote_export(&line, "OS_CACERT", path) == 0);
    (void)fputs(line.data, stdout);
}

/* The cluster's name and its addresses may have certificates of different authorities, and the RC
 * file's URL must fit its OS_CACERT. On the local socket only that file can tell which one is
 * meant. NULL: it is unknown, as for a path on another machine. */
static const char *authority_of(struct cli *cli, const char *trusted)
{
    json_auto_t *all = NULL;
    if (cli->conn.socket == NULL || trusted == NULL ||
        connection_try(&cli->conn, "GET", "/v1/certs", NULL, &all) != 200) {
        return NULL;
    }
    const char *own = json_str_or(json_array_get(json_arr(all, "authorities"), 0), "pem", "");
    return cert_accepted(own, trusted, NULL) ? "cluster" : "operator";
}

/* A URL from the settings is handed out whatever certificate answers there. */
static void warn_of_other_authority(const json_t *installed, const char *path, const char *trusted)
{
    const char *chain = json_str(installed, "pem");
    if (chain != NULL && trusted != NULL && !cert_accepted(chain, trusted, NULL)) {
        (void)fprintf(stderr,
                      "tessera: warning: logins with this RC file will fail, because %s answers "
                      "with the certificate of `tessera cert install`, and %s lacks its CA. Add "
                      "that CA to the file, or let OS_CACERT name a file that has it\n",
                      json_str_or(installed, "url", "its URL"), path);
    }
}

static void warn_of_unreadable(const char *path, const char *trusted)
{
    struct cert_facts facts;
    if (trusted != NULL && cert_trusted_facts(trusted, &facts, NULL) == 0 && facts.mild) {
        (void)fprintf(stderr, "tessera: warning: %s: %s\n", path, facts.trouble);
    }
}

int cmd_openrc(struct cli *cli)
{
    const char *project = cli_option(cli, "--project"), *user = cli_option(cli, "--user");
    const char *interface = cli_option(cli, "--interface");
    json_auto_t *answer = NULL;
    char_auto_t *path = NULL;
    buf_auto_t file = {0};
    if (cli->argc > 0) {
        return CLI_USAGE;
    }
    if ((project != NULL && project[0] == '\0') || (user != NULL && user[0] == '\0')) {
        (void)fputs("tessera: --project and --user must not be empty\n", stderr);
        return CLI_USAGE;
    }
    tsr_assert(asprintf(&path, "/v1/openrc?format=json") >= 0);
    put(&path, "project", project);
    put(&path, "user", user);
    put(&path, "interface", interface);
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    const char *ca_file = cli->conn.ca_file;
    bool readable = ca_file != NULL && user_file_load(ca_file, CA_FILE_MAX, &file) == 0;
    const char *trusted = readable ? file.data : NULL;
    put(&path, "authority", authority_of(cli, trusted));
    if ((rv = cli_call(cli, "GET", path, NULL, &answer)) != CLI_OK) {
        return rv;
    }
    warn_of_unreadable(ca_file, trusted);
    warn_of_other_authority(json_obj(answer, "installed_certificate"), ca_file, trusted);
    (void)json_object_del(answer, "installed_certificate");
    if (cli->json) {
        print_json(answer);
        return CLI_OK;
    }
    (void)fputs(json_str_or(answer, "openrc", ""), stdout);
    if (ca_file != NULL) {
        put_ca_file(ca_file);
    }
    return CLI_OK;
}
