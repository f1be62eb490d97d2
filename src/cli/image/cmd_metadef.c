/* tessera metadef load DIRECTORY|FILE [--replace]: metadata definitions from files as Glance comes
 * with, one namespace each. What is there already stays as it is, so the command may be repeated.
 */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/change.h"
#include "cli/image/commands.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/namespace.h"
#include "tessera/client/user_file.h"

enum { FILE_MAX = 1 << 20, PATH_MAX_BYTES = 4096 };

struct load {
    struct site_link link;
    json_t *files; /* path -> its namespace */
    bool replace;
    int hopeless; /* the exit code of a failure after which the next file would fare no better */
    unsigned loaded, there, failed;
};

static void tell(struct load *l, const char *path, const char *text)
{
    (void)fprintf(stderr, "tessera: %s: %s\n", path, text);
    l->failed++;
}

/* --- the files ------------------------------------------------------------------------------ */

static void read_file(struct load *l, const char *path)
{
    struct err err = {0};
    json_auto_t *space = user_file_json(path, FILE_MAX, &err);
    if (space == NULL) {
        tell(l, path, err.msg);
    } else if (json_str(space, "namespace") == NULL) {
        tell(l, path, "there is no \"namespace\" in it, as a file of metadata definitions has");
    } else if (json_object_set_nocheck(l->files, path, space) != 0) {
        tsr_out_of_memory();
    }
}

static int is_json(const struct dirent *entry)
{
    size_t size = strlen(entry->d_name);
    return entry->d_name[0] != '.' && size > 5 && strcmp(entry->d_name + size - 5, ".json") == 0;
}

static void read_directory(struct load *l, const char *directory)
{
    struct dirent **entries = NULL;
    int count = scandir(directory, &entries, is_json, alphasort);
    if (count <= 0) {
        tell(l, directory, count < 0 ? "the directory cannot be read" : "there is no .json file");
    }
    for (int n = 0; n < count; n++) {
        char path[PATH_MAX_BYTES];
        (void)snprintf(path, sizeof(path), "%s/%s", directory, entries[n]->d_name);
        read_file(l, path);
        free(entries[n]);
    }
    free(entries);
}

/* --- the change ----------------------------------------------------------------------------- */

/* A new reference, or NULL if no namespace of that name can be read. */
static json_t *read_present(struct load *l, const char *name)
{
    json_auto_t *present = NULL;
    int status = namespace_call(&l->link, "GET", name, NULL, &present, NULL);
    return status == 200 ? json_incref(present) : NULL;
}

static int select_files(struct change *c)
{
    struct load *l = c->arg;
    const char *path;
    json_t *space;
    json_object_foreach(l->files, path, space)
    {
        const char *name = json_str(space, "namespace");
        json_t *present = l->replace && change_has_person(c) ? read_present(l, name) : NULL;
        json_auto_t *record =
            json_pack("{s:o,s:O}", "path", json_string_nocheck(path), "space", space);
        if (present != NULL) {
            change_question(c, CHANGE_ASKS_PERSON,
                            "The namespace %s is replaced, with all changes that were made to it "
                            "here.",
                            name);
        }
        change_add(c, path, tsr_need(record), present, "namespace %s", name);
    }
    return CLI_OK;
}

static int fail(struct change *c, const char *path, int status, const struct err *err)
{
    struct load *l = c->arg;
    json_auto_t *answer = json_pack("{s:{s:s?}}", "error", "message", err->msg);
    if (status < 0) {
        (void)outcome_tell_failure(c->cli, &c->subject, status, answer);
        l->failed++;
    } else {
        tell(l, path, err->msg);
    }
    if (status < 0 || status == 503) {
        l->hopeless = CLI_UNAVAILABLE;
    } else if (status == 401 || status == 403) {
        l->hopeless = CLI_REFUSED;
    }
    return CLI_FAILED;
}

static int load_file(struct change *c, json_t *record)
{
    struct load *l = c->arg;
    const json_t *space = json_obj(record, "space");
    struct err err = {0};
    if (l->hopeless != CLI_OK) {
        return l->hopeless;
    }
    int status = site_call(&l->link, "POST", NAMESPACE_PATH, space, NULL, &err);
    /* A file that has one name twice gets 409 too. */
    json_auto_t *present = status == 409 ? read_present(l, json_str(space, "namespace")) : NULL;
    if (present != NULL && !l->replace) {
        l->there++;
        return CLI_OK;
    }
    if (present != NULL) {
        status = namespace_replace(&l->link, present, space, &err);
    }
    if (status != 201) {
        return fail(c, json_str(record, "path"), status, &err);
    }
    l->loaded++;
    if (present != NULL) {
        change_tell(c->cli,
                    &(struct outcome_subject){.label = c->subject.label, .done = "replaced"});
    }
    return CLI_OK;
}

static void print_sum(struct change *c)
{
    const struct load *l = c->arg;
    if (c->cli->json) {
        json_auto_t *sum = json_pack("{s:i, s:i, s:i}", "loaded", (int)l->loaded, "already_there",
                                     (int)l->there, "failed", (int)l->failed);
        print_json(sum);
    } else {
        char loaded[COUNT_TEXT];
        (void)printf("%s loaded, %u %s there already, %u failed\n",
                     str_count(loaded, l->loaded, "namespace"), l->there,
                     l->there == 1 ? "was" : "were", l->failed);
    }
}

int cmd_metadef_load(struct cli *cli)
{
    static const struct change_verb verb = {.done = "loaded",
                                            .several = true,
                                            .select = select_files,
                                            .act = load_file,
                                            .finish = print_sum};
    json_auto_t *files = tsr_need(json_object());
    struct site site;
    struct load l = {.link = {.site = &site, .retry = RETRY_ELECTION},
                     .files = files,
                     .replace = cli_flag(cli, "--replace")};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &l, .yes = cli_flag(cli, "--yes")};
    struct stat st;
    int rv = cli->argc == 1 ? cli_connect_image(cli) : CLI_USAGE;
    if (rv != CLI_OK) {
        return rv;
    }
    connection_site(&site, &cli->conn);
    if (stat(cli->argv[0], &st) == 0 && S_ISDIR(st.st_mode)) {
        read_directory(&l, cli->argv[0]);
    } else {
        read_file(&l, cli->argv[0]);
    }
    rv = change_run(&c);
    if (l.hopeless != CLI_OK) {
        return l.hopeless;
    }
    return rv == CLI_OK && l.failed > 0 ? CLI_FAILED : rv;
}
