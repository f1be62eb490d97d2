/* tessera cert list | renew | rotate-ca */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/change.h"
#include "cli/cli.h"
#include "cli/cluster/commands.h"
#include "cli/terminal/progress.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/sys/clock.h"

enum { WIDTH = 80, NAME_MAX_SHOWN = 16, PRINT_SHOWN = 12, FOLLOW_MS = 120 * 1000, LOOK_MS = 500 };

static const char path_certs[] = "/v1/certs", path_authority[] = "/v1/certs/authority";

/* --- list ----------------------------------------------------------------------------------- */

/* The first @most characters, with "..." at the end if there are more. */
static void cut(const char *text, size_t most, char *out, size_t size)
{
    size_t n = 0, at = 0;
    bool longer = utf8_valid(text, strlen(text)) && utf8_length(text) > most;
    for (; text[at] != '\0' && n < (longer ? most - 3 : most); n++) {
        for (at++; ((unsigned char)text[at] & 0xc0) == 0x80; at++) {
        }
    }
    (void)snprintf(out, size, "%.*s%s", (int)at, text, longer ? "..." : "");
}

static void add_row(struct table *t, const char *host, const char *use, const char *state,
                    const json_t *cert)
{
    char name[4 * NAME_MAX_SHOWN + 4], from[11], until[11], days[24], print[PRINT_SHOWN + 1];
    const char *fingerprint = json_str(cert, "fingerprint");
    cut(host, NAME_MAX_SHOWN, name, sizeof(name));
    (void)snprintf(from, sizeof(from), "%.10s", json_str_or(cert, "from", "-"));
    (void)snprintf(until, sizeof(until), "%.10s", json_str_or(cert, "until", "-"));
    (void)snprintf(days, sizeof(days), "%lld", (long long)json_int(cert, "days_left", 0));
    (void)snprintf(print, sizeof(print), "%.*s", PRINT_SHOWN, json_str_or(cert, "fingerprint", ""));
    const char *cells[] = {name,
                           use,
                           state,
                           from,
                           until,
                           fingerprint != NULL ? days : NULL,
                           fingerprint != NULL ? print : NULL};
    table_row(t, cells);
}

static const char *use_of(const json_t *cert)
{
    const char *use = json_str_or(cert, "for", "?");
    return strcmp(use, "hosts and clients") == 0 ? "all" : use;
}

static const json_t *installed_of(const json_t *all)
{
    return json_obj(json_obj(all, "installed"), "certificate");
}

static void print_table(const json_t *all)
{
    static const char *const titles[] = {"HOST",  "FOR",  "STATE",      "FROM",
                                         "UNTIL", "DAYS", "FINGERPRINT"};
    struct table *t = table_new(titles, array_len(titles));
    size_t i;
    json_t *c;
    json_array_foreach(json_arr(all, "authorities"), i, c)
    {
        add_row(t, "-", "authority", json_str_or(c, "state", "?"), c);
    }
    json_array_foreach(json_arr(all, "certificates"), i, c)
    {
        add_row(t, json_str_or(c, "host", "?"), use_of(c), json_str_or(c, "state", "?"), c);
    }
    if (installed_of(all) != NULL) {
        add_row(t, "-", "clients", "installed", installed_of(all));
    }
    table_print(t);
}

/* Names and addresses, in lines of the usual width. */
static void print_names(const json_t *names)
{
    size_t i, column = 0;
    json_t *v;
    json_array_foreach(names, i, v)
    {
        const char *text = json_string_value(v), *name = strchr(text, ':');
        name = name != NULL ? name + 1 : text;
        size_t width = strlen(name) + 2;
        if (column == 0 || column + width > WIDTH) {
            (void)printf("%s    ", column == 0 ? "" : "\n");
            column = 4;
        }
        (void)printf("%s%s", name, i + 1 < json_array_size(names) ? ", " : "\n");
        column += width;
    }
}

static void print_details(const json_t *all)
{
    size_t i;
    json_t *c;
    json_array_foreach(json_arr(all, "certificates"), i, c)
    {
        const char *host = json_str_or(c, "host", "?"), *signer = json_str_or(c, "authority", "");
        if (json_str(c, "fingerprint") == NULL) {
            (void)printf("\n%s has not reported which certificate it uses.\n", host);
            continue;
        }
        (void)printf("\n%s, for %s, signed by %s:\n", host, json_str_or(c, "for", "?"),
                     strcmp(signer, "current") == 0 ? "the cluster's authority"
                     : strcmp(signer, "old") == 0   ? "the old authority"
                                                    : json_str_or(c, "issuer", "?"));
        print_names(json_arr(c, "names"));
    }
    if (installed_of(all) != NULL) {
        (void)printf("\nInstalled for clients, signed by %s:\n",
                     json_str_or(installed_of(all), "issuer", "?"));
        print_names(json_arr(installed_of(all), "names"));
    }
}

/* "alpha, beta" */
static void list_text(const json_t *names, char *out, size_t size)
{
    size_t i, at = 0;
    json_t *v;
    out[0] = '\0';
    json_array_foreach(names, i, v)
    {
        int n = snprintf(out + at, size - at, "%s%s", i > 0 ? ", " : "", json_string_value(v));
        at += n > 0 && (size_t)n < size - at ? (size_t)n : 0;
    }
}

void cmd_cert_print_change(const json_t *change)
{
    char waits[512], away[512];
    const char *step = json_str_or(change, "step", "");
    list_text(json_arr(change, "waits_for"), waits, sizeof(waits));
    list_text(json_arr(change, "away"), away, sizeof(away));
    if (strcmp(step, "trust") == 0 && waits[0] != '\0') {
        (void)printf("A new authority was created. These machines do not trust it yet: %s\n",
                     waits);
    } else if (strcmp(step, "trust") == 0) {
        (void)printf("All hosts that are up trust the old authority and a new one. Give clients\n"
                     "certs/ca.pem of any host, which has both. Then: tessera cert rotate-ca "
                     "--finish\n");
    } else if (strcmp(step, "issue") == 0) {
        (void)printf(
            "The hosts are getting certificates from the new authority. Still waiting: %s\n",
            waits[0] != '\0' ? waits : "none");
    } else if (strcmp(step, "away") == 0) {
        (void)printf("These hosts get certificates from the new authority when they are back: %s\n",
                     away);
    }
}

int cmd_cert_list(struct cli *cli)
{
    json_auto_t *all = NULL;
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK || (rv = cli_call(cli, "GET", path_certs, NULL, &all)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(all);
    } else {
        print_table(all);
        print_details(all);
        if (json_obj(all, "change") != NULL) {
            (void)putchar('\n');
            cmd_cert_print_change(json_obj(all, "change"));
        }
    }
    return CLI_OK;
}

/* --- renew ---------------------------------------------------------------------------------- */

static void add_host(struct change *c, const char *name)
{
    json_auto_t *body = json_pack("{s:s}", "host", name);
    change_add(c, name, body, NULL, "the certificate of host %s", name);
}

static int select_hosts(struct change *c)
{
    json_auto_t *all = NULL;
    json_t *h;
    size_t i;
    if (c->cli->argc == 1) {
        add_host(c, c->cli->argv[0]);
        return CLI_OK;
    }
    int rv = cli_call(c->cli, "GET", "/v1/hosts", NULL, &all);
    json_array_foreach(json_arr(all, "hosts"), i, h)
    {
        add_host(c, json_str_or(h, "name", ""));
    }
    return rv;
}

static int renew(struct change *c, json_t *body)
{
    int rv = change_call(c, "POST", "/v1/certs/renew", body, NULL);
    if (rv == CLI_OK && !c->cli->quiet && !c->cli->json) {
        (void)printf("Host %s has a new certificate.\n", json_str(body, "host"));
    }
    return rv;
}

int cmd_cert_renew(struct cli *cli)
{
    bool all = cli_flag(cli, "--all");
    const struct change_verb verb = {
        .done = "renewed", .several = all, .select = select_hosts, .act = renew};
    change_auto_t c = {.cli = cli, .verb = &verb};
    int rv = cli->argc == (all ? 0 : 1) ? cli_connect(cli) : CLI_USAGE;
    return rv == CLI_OK ? change_run(&c) : rv;
}

/* --- rotate-ca ------------------------------------------------------------------------------ */

static int order(struct cli *cli, const char *step)
{
    json_auto_t *body = json_pack("{s:s}", "step", step);
    return change_send(
        cli,
        &(struct change_request){"the authority", NULL, "changed", "POST", path_authority, body},
        NULL);
}

/* Waits until no host that is up is missing in this step. The cluster goes on without us. */
static int follow(struct cli *cli, const char *step, json_t **change)
{
    uint64_t began = clock_now_ms();
    for (;;) {
        json_auto_t *all = NULL;
        int rv = cli_call(cli, "GET", path_certs, NULL, &all);
        json_decref(*change);
        *change = json_incref(json_obj(all, "change"));
        bool waits =
            strcmp(json_str_or(*change, "step", ""), step) == 0 &&
            (strcmp(step, "issue") == 0 || json_array_size(json_arr(*change, "waits_for")) > 0);
        if (rv != CLI_OK || !waits) {
            return rv;
        }
        if (clock_now_ms() - began > FOLLOW_MS) {
            cmd_cert_print_change(*change);
            (void)fprintf(stderr,
                          "tessera: the cluster continues in the background; `tessera cert list` "
                          "says when it is done\n");
            return CLI_FAILED;
        }
        progress_wait(LOOK_MS);
    }
}

/* A yes is for the authorities that the cluster has now, and not for those of another change. */
static int select_authorities(struct change *c)
{
    json_auto_t *all = NULL;
    int rv = cli_call(c->cli, "GET", path_certs, NULL, &all);
    json_t *facts = tsr_need(json_array()), *authority;
    size_t i;
    json_array_foreach(json_arr(all, "authorities"), i, authority)
    {
        (void)json_array_append(facts, json_object_get(authority, "pem"));
    }
    change_add(c, "", NULL, facts, "the authority");
    return rv;
}

static int rotate(struct cli *cli, bool finish, bool yes, json_t **change)
{
    static const struct change_verb verb = {.done = "changed", .select = select_authorities};
    change_auto_t c = {.cli = cli, .verb = &verb, .yes = yes};
    if (finish) {
        change_question(&c, CHANGE_NEEDS_YES,
                        "This refuses all clients that do not trust the new authority yet.");
    } else {
        change_question(
            &c, CHANGE_NEEDS_YES,
            "This creates a new authority, which the hosts trust along with the current one.");
        change_question(&c, CHANGE_NEEDS_YES,
                        "Clients notice nothing until you finish the change.");
    }
    if (yes && !cli->json && !cli->quiet) {
        (void)fputs(c.question.data, stdout);
    }
    int rv = change_agree(&c);
    if (rv != CLI_OK || change_count(&c) == 0) {
        return rv != CLI_OK ? rv : CLI_REFUSED;
    }
    rv = order(cli, finish ? "finish" : "begin");
    return rv == CLI_OK ? follow(cli, finish ? "issue" : "trust", change) : rv;
}

int cmd_cert_rotate(struct cli *cli)
{
    bool finish = cli_flag(cli, "--finish"), cancel = cli_flag(cli, "--cancel"),
         yes = cli_flag(cli, "--yes");
    json_auto_t *change = NULL;
    if (cli->argc != 0 || cli_excludes(finish && cancel, "--finish", "--cancel")) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK || cancel) {
        return rv != CLI_OK ? rv : order(cli, "cancel");
    }
    rv = rotate(cli, finish, yes, &change);
    if (rv == CLI_OK && cli->json) {
        json_t *none = json_null();
        print_json(change != NULL ? change : none);
    } else if (rv == CLI_OK && !cli->quiet) {
        if (finish) {
            (void)printf("All hosts that are up have certificates from the new authority. They no "
                         "longer trust\nthe old one, and certs/ca.pem has only the new one.\n");
        }
        cmd_cert_print_change(change);
    }
    return rv;
}
