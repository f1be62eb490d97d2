/* tessera project list | show | create | delete */
#include <stdio.h>
#include <string.h>

#include "cli/identity/commands.h"
#include "cli/identity/directory.h"
#include "cli/identity/loss.h"
#include "cli/image/images.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static void print_projects(struct directory *d, const json_t *projects)
{
    static const char *const titles[] = {"ID", "NAME", "DOMAIN", "ENABLED", "DESCRIPTION?"};
    struct table *t = table_new(titles, array_len(titles));
    json_auto_t *domains = directory_domain_names(d);
    json_t *project;
    size_t i;
    json_array_foreach(projects, i, project)
    {
        const char *domain = json_str_or(project, "domain_id", "");
        const char *cells[] = {json_str_or(project, "id", ""), json_str_or(project, "name", ""),
                               json_str_or(domains, domain, domain),
                               json_bool(project, "enabled", true) ? "yes" : "no",
                               json_str_or(project, "description", "")};
        table_row(t, cells);
    }
    table_print(t);
}

int cmd_project_list(struct cli *cli)
{
    char path[DIRECTORY_PATH] = "/identity/v3/projects";
    struct directory d;
    json_auto_t *answer = NULL;
    const char *domain = cli_option(cli, "--domain");
    int rv = cli->argc == 0 ? directory_open(&d, cli, domain) : CLI_USAGE;
    if (rv != CLI_OK) {
        return rv;
    }
    if (domain != NULL) {
        (void)snprintf(path, sizeof(path), "/identity/v3/projects?domain_id=%s", d.domain);
    } else if (connection_try(&cli->conn, "GET", "/identity/v3/projects?limit=1", NULL, NULL) ==
               403) {
        (void)str_copy(path, sizeof(path), "/identity/v3/auth/projects"); /* the user's own */
    }
    rv = cli_call(cli, "GET", path, NULL, &answer);
    if (rv == CLI_OK && cli->json) {
        print_json(json_arr(answer, "projects"));
    } else if (rv == CLI_OK) {
        print_projects(&d, json_arr(answer, "projects"));
    }
    return rv;
}

/* --- showing -------------------------------------------------------------------------------- */

/* Users may not search all projects, so theirs is looked up among those that they have roles on. */
static int find_project(struct directory *d, const char *word, bool in_domain,
                        char id_out[DIRECTORY_ID])
{
    json_auto_t *own = NULL;
    json_t *project;
    size_t i;
    const char *id = NULL,
               *logged_in = json_str_or(json_obj(d->cli->conn.login, "project"), "id", "");
    if (connection_try(&d->cli->conn, "GET", "/identity/v3/projects?limit=1", NULL, NULL) == 403) {
        (void)connection_try(&d->cli->conn, "GET", "/identity/v3/auth/projects", NULL, &own);
    }
    json_array_foreach(json_arr(own, "projects"), i, project)
    {
        bool near = strcmp(json_str_or(project, "domain_id", ""), d->domain) == 0;
        bool current = !in_domain && strcmp(json_str_or(project, "id", ""), logged_in) == 0;
        if (str_ieq(json_str_or(project, "name", ""), word) && (current || (near && id == NULL))) {
            id = json_str(project, "id");
        }
    }
    if (id == NULL) {
        return directory_find(d, "project", word, id_out);
    }
    (void)str_copy(id_out, DIRECTORY_ID, id);
    return CLI_OK;
}

/* Reads @key of a reply that not every caller may get. *@out stays NULL for those. */
static int read_if_allowed(struct cli *cli, const char *path, const char *key, json_t **out)
{
    json_auto_t *first = NULL;
    json_auto_t *second = NULL;
    int status = connection_try(&cli->conn, "GET", path, NULL, &first);
    int rv = status == 200 || status == 403 ? CLI_OK : cli_call(cli, "GET", path, NULL, &second);
    *out = json_incref(json_object_get(status == 200 ? first : second, key));
    return rv;
}

static void print_usage(const json_t *quota)
{
    const json_t *usage = json_obj(quota, "usage"), *limits = json_obj(quota, "limits");
    int64_t count = json_int(limits, "image_count_total", -1);
    int64_t mib = json_int(limits, "image_size_total", -1);
    int64_t bytes = json_int(limits, "user_storage_quota", -1);
    char used[32], limit[32];
    if (usage == NULL) {
        return;
    }
    if (mib >= 0 && mib < INT64_MAX >> 20 && (bytes < 0 || mib << 20 < bytes)) {
        bytes = mib << 20; /* the lower limit counts */
    }
    (void)snprintf(limit, sizeof(limit), "%lld", (long long)count);
    print_fact_format("Images", "%lld%s%s", (long long)json_int(usage, "images", 0),
                      count >= 0 ? " of " : "", count >= 0 ? limit : "");
    format_bytes(json_int(usage, "size_bytes", -1), used);
    format_bytes(bytes, limit);
    print_fact_format("Size", "%s%s%s", used, bytes >= 0 ? " of " : "", bytes >= 0 ? limit : "");
}

static void print_project(struct directory *d, const json_t *project, const json_t *quota,
                          const json_t *grants)
{
    static const char *const titles[] = {"USER", "ROLE"};
    json_auto_t *domains = directory_domain_names(d);
    const char *domain = json_str_or(project, "domain_id", "");
    print_fact("Name", json_str(project, "name"));
    print_fact("ID", json_str(project, "id"));
    print_fact("Domain", json_str_or(domains, domain, domain));
    print_fact("Description", json_str(project, "description"));
    print_fact("Enabled", json_bool(project, "enabled", true) ? "yes" : "no");
    print_usage(quota);
    if (json_array_size(grants) == 0) {
        return;
    }
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(grants); i++) {
        const json_t *grant = json_array_get(grants, i);
        const char *cells[] = {json_str(json_obj(grant, "user"), "name"),
                               json_str(json_obj(grant, "role"), "name")};
        table_row(t, cells);
    }
    (void)putchar('\n');
    table_print(t);
}

static int show_project(struct directory *d, const char *id, bool own)
{
    char path[DIRECTORY_PATH];
    json_auto_t *answer = NULL;
    json_auto_t *quota = NULL;
    json_auto_t *grants = NULL;
    (void)snprintf(path, sizeof(path), "/identity/v3/projects/%s", id);
    int rv = cli_call(d->cli, "GET", path, NULL, &answer);
    if (rv != CLI_OK) {
        return rv;
    }
    (void)snprintf(path, sizeof(path), "/v1/quotas/%s", id);
    if ((rv = read_if_allowed(d->cli, own ? "/v1/quota" : path, "quota", &quota)) != CLI_OK) {
        return rv;
    }
    (void)snprintf(path, sizeof(path),
                   "/identity/v3/role_assignments?include_names=true&scope.project.id=%s", id);
    if ((rv = read_if_allowed(d->cli, path, "role_assignments", &grants)) != CLI_OK) {
        return rv;
    }
    json_t *project = json_obj(answer, "project");
    if (d->cli->json) {
        (void)json_object_set(project, "quota", quota);
        (void)json_object_set(project, "role_assignments", grants);
        print_json(project);
    } else {
        print_project(d, project, quota, grants);
    }
    return CLI_OK;
}

int cmd_project_show(struct cli *cli)
{
    char id[DIRECTORY_ID];
    struct directory d;
    const char *domain = cli_option(cli, "--domain");
    int rv = cli->argc <= 1 ? directory_open(&d, cli, domain) : CLI_USAGE;
    if (rv != CLI_OK) {
        return rv;
    }
    const char *own = json_str(json_obj(cli->conn.login, "project"), "id");
    if (cli->argc == 0 && own == NULL) {
        (void)fputs("tessera: name a project, because you are not logged in to one\n", stderr);
        return CLI_REFUSED;
    }
    if (cli->argc == 0) {
        return show_project(&d, own, true);
    }
    if ((rv = find_project(&d, cli->argv[0], domain != NULL, id)) != CLI_OK) {
        return rv;
    }
    return show_project(&d, id, own != NULL && strcmp(own, id) == 0);
}

/* --- creating and deleting ------------------------------------------------------------------ */

int cmd_project_create(struct cli *cli)
{
    struct directory d;
    json_auto_t *project = NULL;
    const char *domain = cli_option(cli, "--domain"),
               *description = cli_option(cli, "--description");
    int rv = cli->argc == 1 ? directory_open(&d, cli, domain) : CLI_USAGE;
    if (rv == CLI_OK) {
        rv = directory_create(
            &d, "project",
            json_pack("{s:s,s:s*}", "name", cli->argv[0], "description", description), &project);
    }
    if (rv == CLI_OK && cli->json) {
        print_json(project);
    } else if (rv == CLI_OK) {
        (void)printf("Created project %s with id %s.\n", cli->argv[0], json_str(project, "id"));
    }
    return rv;
}

struct deletion {
    struct directory d;
    bool keep_images;
    json_t *project;   /* borrowed from the selection */
    int64_t images;    /* -1: it is unknown */
    json_t *shares;    /* {image id: name} of those that are shared with it */
    bool shares_known; /* the user sees all images, and they could be listed */
    bool ends_administration;
};

/* The Identity API deletes a project regardless of its images, which then have no owner. */
static int count_images(struct cli *cli, struct deletion *deletion, const char *id)
{
    char path[DIRECTORY_PATH], count[COUNT_TEXT];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/quotas/%s", id);
    int status = connection_try_checked(&cli->conn, "GET", path, NULL, &answer);
    deletion->images = json_int(json_obj(json_obj(answer, "quota"), "usage"), "images", -1);
    if (deletion->keep_images || deletion->images == 0) {
        return CLI_OK;
    }
    int rv = status == 200 ? CLI_REFUSED : outcome_tell_failure(cli, NULL, status, answer);
    if (deletion->images < 0) {
        (void)fprintf(stderr,
                      "tessera: it is unknown whether project %s owns images; --keep-images skips "
                      "this check\n",
                      cli->argv[0]);
    } else {
        (void)fprintf(stderr,
                      "tessera: project %s still owns %s: delete its images first, or add "
                      "--keep-images to leave them to the administrators\n",
                      cli->argv[0], str_count(count, deletion->images, "image"));
    }
    return rv;
}

static int note_share(struct cli *cli, json_t *image, void *shares)
{
    (void)cli;
    json_set_str(shares, json_str_or(image, "id", ""), json_str_or(image, "name", ""));
    return CLI_OK;
}

/* The administrator of a domain may delete its projects, but sees no other project's images. */
static void find_shares(struct cli *cli, struct deletion *deletion, const char *id)
{
    char query[DIRECTORY_PATH];
    (void)snprintf(query, sizeof(query), "visibility=offered:%s&member_status=all", id);
    json_object_clear(deletion->shares);
    deletion->shares_known = directory_is_admin(cli) &&
                             images_walk_both(cli, query, note_share, deletion->shares) == CLI_OK;
}

static int select_project(struct change *c)
{
    struct deletion *deletion = c->arg;
    json_auto_t *project = NULL;
    int rv = directory_select(c, &deletion->d, "project", "delete", &project);
    const char *id = json_str_or(project, "id", "");
    if (rv != CLI_OK || (rv = count_images(c->cli, deletion, id)) != CLI_OK) {
        return rv;
    }
    deletion->project = project;
    deletion->ends_administration =
        loss_ends_administration(c->cli, &(struct loss){.project_id = id});
    find_shares(c->cli, deletion, id);
    json_t *facts = json_pack("[O,I,b,o]", project, (json_int_t)deletion->images,
                              deletion->ends_administration, json_copy(deletion->shares));
    change_add(c, id, project, tsr_need(facts), "project %s", c->cli->argv[0]);
    return CLI_OK;
}

static void ask_about_shares(struct change *c, const struct deletion *deletion)
{
    enum { NAMED_MAX = 20 };
    char count[COUNT_TEXT];
    size_t all = json_object_size(deletion->shares), named = 0;
    const char *id;
    json_t *name;
    if (!deletion->shares_known) {
        change_question(c, CHANGE_NEEDS_YES, "It ends all shares that the project was given.");
    } else if (all > 0) {
        change_question(c, CHANGE_NEEDS_YES, "It ends the project's share of %s:",
                        str_count(count, (int64_t)all, "image"));
    }
    json_object_foreach(deletion->shares, id, name)
    {
        char_auto_t *safe = print_safe(json_string_value(name));
        if (named++ == NAMED_MAX) {
            change_question(c, CHANGE_NEEDS_YES, "  and %zu more", all - NAMED_MAX);
            return;
        }
        change_question(c, CHANGE_NEEDS_YES, "  %s  %s", id, safe);
    }
}

static void tell_shares(const struct deletion *deletion)
{
    const char *id;
    json_t *name;
    (void)fflush(stdout);
    if (!deletion->shares_known) {
        (void)fputs("tessera: note that this ends the project's shares, if it had any\n", stderr);
    }
    json_object_foreach(deletion->shares, id, name)
    {
        char_auto_t *safe = print_safe(json_string_value(name));
        (void)fprintf(stderr, "tessera: image \"%s\" (%s) is no longer shared with it\n", safe, id);
    }
}

static void ask_deletion(struct change *c)
{
    struct deletion *deletion = c->arg;
    char count[COUNT_TEXT];
    char_auto_t *project = directory_describe(&deletion->d, deletion->project);
    change_question(c, CHANGE_NEEDS_YES,
                    "This deletes project %s with its role assignments and application "
                    "credentials, and ends its logins.",
                    project);
    if (deletion->images != 0) {
        change_question(c, CHANGE_NEEDS_YES, "It leaves %s to the administrators.",
                        deletion->images > 0 ? str_count(count, deletion->images, "image")
                                             : "its images");
    }
    ask_about_shares(c, deletion);
    if (deletion->ends_administration) {
        change_question(c, CHANGE_NEEDS_YES, LOSS_LAST_ADMINISTRATOR);
    }
}

static int delete_project(struct change *c, json_t *project)
{
    const struct deletion *deletion = c->arg;
    int rv = directory_delete(c, "project", project);
    if (rv == CLI_OK) {
        tell_shares(deletion);
    }
    if (rv == CLI_OK && deletion->ends_administration) {
        (void)fputs("tessera: warning: " LOSS_LAST_ADMINISTRATOR "\n", stderr);
    }
    return rv;
}

int cmd_project_delete(struct cli *cli)
{
    static const struct change_verb verb = {
        .done = "deleted", .select = select_project, .show = ask_deletion, .act = delete_project};
    json_auto_t *shares = tsr_need(json_object());
    struct deletion deletion = {.shares = shares};
    const char *domain = cli_option(cli, "--domain");
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &deletion, .yes = cli_flag(cli, "--yes")};
    deletion.keep_images = cli_flag(cli, "--keep-images");
    int rv = cli->argc == 1 ? directory_open(&deletion.d, cli, domain) : CLI_USAGE;
    return rv == CLI_OK ? change_run(&c) : rv;
}
