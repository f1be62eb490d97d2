/* tessera password: users change their own password, and administrators reset anybody's. The local
 * socket needs no login, so that also works when admin's password is lost. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/identity/commands.h"
#include "cli/identity/directory.h"
#include "cli/identity/loss.h"
#include "cli/login/secret.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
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
    int rv = change_send(
        cli, &(struct change_request){"your password", NULL, "changed", "POST", path, body}, NULL);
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
    return !directory_has_admin_role(cli) &&
           (cli->argc == 0 || strcmp(cli->argv[0], json_str_or(user, "name", "")) == 0 ||
            strcmp(cli->argv[0], json_str_or(user, "id", "")) == 0);
}

/* --- anybody's ------------------------------------------------------------------------------ */

struct reset {
    struct directory *d;
    const char *user, *password;
    bool generated;
};

/* Without USER, the command means the user admin. Another administrator more likely means their
 * own password. */
static bool may_imply_admin(const struct directory *d)
{
    const json_t *user = json_obj(d->cli->conn.login, "user");
    return d->cli->conn.socket != NULL ||
           (str_ieq(json_str_or(user, "name", ""), "admin") &&
            strcmp(json_str_or(json_obj(user, "domain"), "id", ""), d->domain) == 0);
}

static int select_user(struct change *c)
{
    const struct reset *r = c->arg;
    char id[DIRECTORY_ID];
    int rv = directory_find(r->d, "user", r->user, id);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *record = tsr_need(json_string(id));
    change_add(c, id, record, NULL, "the password of user %s", r->user);
    if (c->cli->argc == 0 && r->generated) {
        change_question(
            c, CHANGE_ASKS_PERSON,
            "This replaces the password of user admin with a random one, and ends its logins.");
    }
    return CLI_OK;
}

/* Whoever knew the old password may have made one of them. */
static void tell_lasting_credentials(struct cli *cli, const char *user_id)
{
    json_auto_t *names = loss_credentials(cli, &(struct loss){.user_id = user_id});
    (void)fflush(stdout);
    for (size_t i = 0; i < json_array_size(names); i++) {
        char_auto_t *name = print_safe(json_string_value(json_array_get(names, i)));
        (void)fprintf(stderr, "tessera: note that the user's application credential %s stays\n",
                      name);
    }
}

static int set_password(struct change *c, json_t *record)
{
    const struct reset *r = c->arg;
    const char *id = json_string_value(record);
    char path[DIRECTORY_PATH];
    json_auto_t *body = json_pack("{s:{s:s}}", "user", "password", r->password);
    (void)snprintf(path, sizeof(path), "/identity/v3/users/%s", id);
    int rv = change_call(c, "PATCH", path, body, NULL);
    if (rv == CLI_OK && c->cli->json) {
        json_auto_t *answer =
            json_pack("{s:s,s:s*}", "user_id", id, "password", r->generated ? r->password : NULL);
        print_json(answer);
    } else if (rv == CLI_OK && r->generated) {
        (void)printf("password of user %s: %s\n", r->user, r->password);
    } else if (rv == CLI_OK) {
        change_tell(c->cli, &c->subject);
    }
    if (rv == CLI_OK) {
        tell_lasting_credentials(c->cli, id);
    }
    return rv;
}

static int reset(struct directory *d, const char *password, bool generated, bool yes)
{
    static const struct change_verb verb = {
        .done = "changed", .select = select_user, .act = set_password};
    struct cli *cli = d->cli;
    if (cli->argc == 0 && !may_imply_admin(d)) {
        (void)fputs(
            "tessera: name the USER whose password you want to reset, or add --own to change "
            "your own\n",
            stderr);
        return CLI_USAGE;
    }
    struct reset r = {d, cli->argc == 1 ? cli->argv[0] : "admin", password, generated};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &r, .yes = yes};
    return change_run(&c);
}

int cmd_password(struct cli *cli)
{
    struct directory d;
    const char *file = cli_option(cli, "--password-file"), *domain = cli_option(cli, "--domain");
    bool own = cli_flag(cli, "--own");
    /* A script that captures the password has nobody to answer. */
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
