/* tessera password: users change their own password, and administrators reset anybody's. The local
 * socket needs no login, so that also works when admin's password is lost. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/identity/commands.h"
#include "cli/identity/directory.h"
#include "cli/login/secret.h"
#include "cli/terminal/confirm.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/settings.h"

/* --- the user's own ------------------------------------------------------------------------- */

static char *ask_new_password(void)
{
    char *first = secret_ask("New password: ");
    char_auto_t *second = first != NULL ? secret_ask("Repeat the new password: ") : NULL;
    if (second == NULL || strcmp(first, second) != 0) {
        (void)fprintf(stderr, "tessera: %s; nothing was changed\n",
                      first != NULL
                          ? "the passwords differ"
                          : "type the new password on a terminal, or use --password-file");
        free(first);
        first = NULL;
    }
    return first;
}

static int send_own(struct cli *cli, const char *id, const char *old, const char *password)
{
    char path[DIRECTORY_PATH];
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%.128s/password", id);
    json_auto_t *body =
        json_pack("{s:{s:s,s:s}}", "user", "original_password", old, "password", password);
    cli->conn.sends_password = true;
    int rv = cli_call(cli, "POST", path, body, NULL);
    if (rv == CLI_OK && cli->json) {
        json_auto_t *answer = json_pack("{s:s}", "user_id", id);
        print_json(answer);
    } else if (rv == CLI_OK && !cli->quiet) {
        (void)puts("Your password was changed. Update it in your RC file or clouds.yaml.");
    }
    return rv;
}

/* @given: the new password, or NULL to ask for it. */
static int change_own(struct cli *cli, const char *given)
{
    const char *id = json_str(json_obj(cli->conn.login, "user"), "id");
    const char *known = settings_text(cli->conn.cloud, "password");
    char_auto_t *old = id == NULL      ? NULL
                       : known != NULL ? tsr_need(strdup(known))
                                       : secret_ask("Current password: ");
    if (old == NULL) {
        (void)fputs("tessera: to change your own password, log in with the current one\n", stderr);
        return CLI_REFUSED;
    }
    char_auto_t *password = given != NULL ? tsr_need(strdup(given)) : ask_new_password();
    return password != NULL ? send_own(cli, id, old, password) : CLI_REFUSED;
}

/* Users without the role admin can only mean themselves, unless they name somebody else. The
 * same holds for administrators of a domain, unless it is Default, where the user admin is. */
static bool means_own(const struct cli *cli)
{
    const json_t *user = json_obj(cli->conn.login, "user");
    const char *domain = json_str_or(json_obj(cli->conn.login, "domain"), "id", "default");
    if (cli->argc == 0 && strcmp(domain, "default") != 0) {
        return true;
    }
    return !directory_has_role(cli, "admin") &&
           (cli->argc == 0 || strcmp(cli->argv[0], json_str_or(user, "name", "")) == 0 ||
            strcmp(cli->argv[0], json_str_or(user, "id", "")) == 0);
}

/* --- anybody's ------------------------------------------------------------------------------ */

static int reset(struct directory *d, const char *password, bool generated, bool yes)
{
    struct cli *cli = d->cli;
    const char *user = cli->argc == 1 ? cli->argv[0] : "admin";
    char id[DIRECTORY_ID], path[DIRECTORY_PATH];
    int rv = directory_find(d, "user", user, id);
    if (rv == CLI_OK && cli->argc == 0 && generated) {
        rv = cli_confirm_loss(
            yes,
            "This replaces the password of user admin with a random one, and ends its logins.");
    }
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *body = json_pack("{s:{s:s}}", "user", "password", password);
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%s", id);
    rv = cli_call(cli, "PATCH", path, body, NULL);
    if (rv == CLI_OK && cli->json) {
        json_auto_t *answer = json_pack("{s:s,s:s}", "user_id", id, "password", password);
        print_json(answer);
    } else if (rv == CLI_OK && generated) {
        (void)printf("password of user %s: %s\n", user, password);
    }
    return rv;
}

int cmd_password(struct cli *cli)
{
    struct directory d;
    const char *file = cli_option(cli, "--password-file"), *domain = cli_option(cli, "--domain");
    bool own = cli_flag(cli, "--own");
    /* A script that captures the password would hide the question. */
    bool yes = cli_flag(cli, "--yes") || isatty(STDOUT_FILENO) != 1;
    if (cli->argc > (own ? 0 : 1)) {
        return CLI_USAGE;
    }
    char_auto_t *password = directory_password(file);
    int rv = password != NULL ? directory_open(&d, cli, domain) : CLI_FAILED;
    if (rv == CLI_OK && (own || means_own(cli))) {
        rv = change_own(cli, file != NULL ? password : NULL);
    } else if (rv == CLI_OK) {
        rv = reset(&d, password, file == NULL, yes);
    }
    return rv;
}
