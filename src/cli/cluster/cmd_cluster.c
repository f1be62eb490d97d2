/* tessera cluster init | token create | join TOKEN. init and join act on this machine's host, over
 * its local socket, and return when the host has come up as part of the cluster. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/commands.h"
#include "cli/cli.h"
#include "cli/health/checklist.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { READY_WAIT_MS = 60000, GONE_MS = 15000, POLL_MS = 100 };

static void pause_ms(unsigned ms)
{
    (void)usleep(ms * 1000);
}

/* The host starts again after forming: wait until it says that it is ready. */
int cli_wait_ready(struct cli *cli)
{
    unsigned gone = 0;
    for (unsigned waited = 0; waited < READY_WAIT_MS && gone < GONE_MS; waited += POLL_MS) {
        json_auto_t *status = NULL;
        int http = cli_try(cli, "GET", "/v1/status", NULL, &status);
        bool ready = http == 200 && json_bool(status, "ready", false) &&
                     json_str(status, "cluster_id") != NULL &&
                     json_array_size(json_arr(status, "hosts")) > 0;
        if (ready) {
            return CLI_OK;
        }
        gone = http == TSR_ECONNECT ? gone + POLL_MS : 0;
        pause_ms(POLL_MS);
    }
    if (gone >= GONE_MS) {
        (void)fprintf(stderr, "tessera: tesserad did not start again; its log says why\n");
    } else {
        (void)fprintf(stderr,
                      "tessera: the host did not become ready within %d s. Can it and the others"
                      " reach each other at their peer_listen and raft_listen? See its log\n",
                      READY_WAIT_MS / 1000);
    }
    return CLI_UNAVAILABLE;
}

void cli_print_notes(const json_t *answer)
{
    const json_t *notes = json_arr(answer, "notes");
    for (size_t i = 0; i < json_array_size(notes); i++) {
        const char *note = json_string_value(json_array_get(notes, i));
        (void)printf("%s\n", note != NULL ? note : "");
    }
}

static void print_next_steps(struct cli *cli, const json_t *answer)
{
    const char *url = json_str(answer, "api_url");
    if (url != NULL && cli_try(cli, "GET", "/ui/", NULL, NULL) == 200) { /* it can be turned off */
        (void)printf("web UI: %s/ui/\n", url);
    }
    json_auto_t *status = NULL;
    (void)cli_try(cli, "GET", "/v1/status", NULL, &status);
    checklist_print(status);
    (void)fputs("\nNext steps:\n"
                "  Upload an image with `tessera image upload FILE`.\n"
                "  To add a host, run `tessera cluster token create` here, and then\n"
                "  `tessera cluster join TOKEN` on the new host.\n"
                "  If this will be the only host, run `tessera config set replicas 1`.\n",
                stdout);
}

static int form(struct cli *cli, const char *path, json_t *body)
{
    json_auto_t *answer = NULL;
    int rv = cli_connect(cli);
    if (rv == CLI_OK && cli->socket == NULL) {
        (void)fprintf(
            stderr, "tessera: this works only on the host itself; name its socket with --socket\n");
        rv = CLI_USAGE;
    }
    if (rv == CLI_OK && (rv = cli_call(cli, "POST", path, body, &answer)) == CLI_OK) {
        rv = cli_wait_ready(cli);
        if (cli->json) {
            print_json(answer);
        } else {
            (void)printf("%s is part of cluster %s\n", json_str_or(answer, "host", "this host"),
                         json_str_or(answer, "cluster_id", "?"));
            if (json_str(answer, "admin_password") != NULL) {
                (void)printf("password of user admin: %s\n", json_str(answer, "admin_password"));
            }
            cli_print_notes(answer);
            if (rv == CLI_OK && !cli->quiet && strcmp(path, "/v1/init") == 0) {
                print_next_steps(cli, answer);
            }
        }
    }
    json_decref(body);
    return rv;
}

int cmd_cluster_init(struct cli *cli)
{
    const char *name = cli_option(cli, "--name");
    const char *file = cli_option(cli, "--admin-password-file");
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    json_t *body = json_object();
    if (name != NULL) {
        (void)json_set_str(body, "name", name);
    }
    if (file != NULL) {
        char_auto_t *password = cli_first_line(file);
        if (password == NULL) {
            json_decref(body);
            return CLI_FAILED;
        }
        (void)json_set_str(body, "admin_password", password);
    }
    return form(cli, "/v1/init", body);
}

/* A token that was broken into lines arrives as several words. */
int cmd_cluster_join(struct cli *cli)
{
    char token[8192];
    size_t size = 0;
    if (cli->argc < 1) {
        return CLI_USAGE;
    }
    for (int i = 0; i < cli->argc; i++) {
        size_t word = strlen(cli->argv[i]);
        if (size + word >= sizeof(token)) {
            return CLI_USAGE;
        }
        memcpy(token + size, cli->argv[i], word);
        size += word;
    }
    token[size] = '\0';
    return form(cli, "/v1/join-cluster", json_pack("{s:s}", "token", token));
}

int cmd_cluster_token(struct cli *cli)
{
    json_auto_t *answer = NULL;
    const char *role = cli_option(cli, "--role");
    const char *uses_text = cli_option(cli, "--uses");
    int64_t uses = 0;
    if (cli->argc != 0) {
        return CLI_USAGE;
    }
    if (uses_text != NULL && (role == NULL || strcmp(role, "cache") != 0 ||
                              str_to_i64(uses_text, 1, INT64_MAX, &uses) != 0)) {
        (void)fputs("tessera: --uses needs a positive number, and --role cache\n", stderr);
        return CLI_USAGE;
    }
    json_auto_t *body = role != NULL ? json_pack("{s:s}", "role", role) : NULL;
    if (uses > 0) {
        (void)json_set_int(body, "uses", uses);
    }
    int rv = cli_connect(cli);
    if (rv == CLI_OK && (rv = cli_call(cli, "POST", "/v1/join-tokens", body, &answer)) == CLI_OK) {
        if (cli->json) {
            print_json(answer);
        } else {
            (void)printf("%s\n", json_str_or(answer, "token", ""));
        }
    }
    return rv;
}
