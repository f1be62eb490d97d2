/* tessera metadef load DIRECTORY|FILE [--replace]: metadata definitions from files as Glance comes
 * with, one namespace each. What is there already stays as it is, so the command may be repeated.
 */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/image/commands.h"
#include "cli/terminal/confirm.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/fs.h"

#define NAMESPACES "/v2/metadefs/namespaces"

enum { FILE_MAX = 1 << 20, PATH_MAX_BYTES = 4096 };

struct load {
    struct cli *cli;
    bool replace;
    unsigned loaded, there, failed;
};

static void tell(struct load *l, const char *path, const char *text)
{
    (void)fprintf(stderr, "tessera: %s: %s\n", path, text);
    l->failed++;
}

/* The namespace in the file, or NULL after a message. */
static json_t *read_namespace(struct load *l, const char *path)
{
    struct err err = {0};
    json_t *space = user_file_json(path, FILE_MAX, &err);
    if (space == NULL) {
        tell(l, path, err.msg);
    } else if (json_str(space, "namespace") == NULL) {
        tell(l, path, "there is no \"namespace\" in it, as a file of metadata definitions has");
        json_decref(space);
        space = NULL;
    }
    return space;
}

/* A protected one must lose its protection first. */
static int remove_old(struct load *l, const char *name)
{
    char_auto_t *word = connection_encode(name);
    char path[PATH_MAX_BYTES];
    json_auto_t *open = json_pack("{s:s, s:b}", "namespace", name, "protected", 0);
    (void)snprintf(path, sizeof(path), NAMESPACES "/%s", word);
    int rv = cli_call(l->cli, "PUT", path, open, NULL);
    return rv == CLI_OK ? cli_call(l->cli, "DELETE", path, NULL, NULL) : rv;
}

static int load_file(struct load *l, const char *path)
{
    json_auto_t *space = read_namespace(l, path), *answer = NULL;
    if (space == NULL) {
        return CLI_OK; /* the others may be good */
    }
    const char *name = json_str(space, "namespace");
    int status = connection_try(&l->cli->conn, "POST", NAMESPACES, space, &answer), rv = CLI_OK;
    if (status == 409 && l->replace && (rv = remove_old(l, name)) == CLI_OK) {
        json_decref(answer);
        answer = NULL;
        status = connection_try(&l->cli->conn, "POST", NAMESPACES, space, &answer);
    }
    if (rv != CLI_OK) {
        l->failed++;
    } else if (status == 201) {
        l->loaded++;
    } else if (status == 409) {
        l->there++;
    } else {
        tell(l, path, connection_trouble(&l->cli->conn, status, answer));
        /* Without rights or without a service the next file fares no better. */
        rv = status < 0 || status == 503      ? CLI_UNAVAILABLE
             : status == 401 || status == 403 ? CLI_REFUSED
                                              : CLI_OK;
    }
    return rv;
}

static int is_json(const struct dirent *entry)
{
    size_t size = strlen(entry->d_name);
    return entry->d_name[0] != '.' && size > 5 && strcmp(entry->d_name + size - 5, ".json") == 0;
}

static int load_directory(struct load *l, const char *directory)
{
    struct dirent **entries = NULL;
    int count = scandir(directory, &entries, is_json, alphasort), rv = CLI_OK;
    if (count <= 0) {
        tell(l, directory, count < 0 ? "the directory cannot be read" : "there is no .json file");
    }
    for (int n = 0; n < count; n++) {
        char path[PATH_MAX_BYTES];
        (void)snprintf(path, sizeof(path), "%s/%s", directory, entries[n]->d_name);
        if (rv == CLI_OK) {
            rv = load_file(l, path);
        }
        free(entries[n]);
    }
    free(entries);
    return rv;
}

int cmd_metadef_load(struct cli *cli)
{
    struct load l = {.cli = cli, .replace = cli_flag(cli, "--replace")};
    struct stat st;
    bool yes = cli_flag(cli, "--yes");
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect_image(cli);
    if (rv == CLI_OK && l.replace) {
        rv = cli_confirm_loss(yes,
                              "Definitions of the same name are replaced, with all changes that "
                              "were made to them here.");
    }
    if (rv != CLI_OK) {
        return rv;
    }
    bool directory = stat(cli->argv[0], &st) == 0 && S_ISDIR(st.st_mode);
    rv = directory ? load_directory(&l, cli->argv[0]) : load_file(&l, cli->argv[0]);
    if (cli->json) {
        json_auto_t *sum = json_pack("{s:i, s:i, s:i}", "loaded", (int)l.loaded, "already_there",
                                     (int)l.there, "failed", (int)l.failed);
        print_json(sum);
    } else {
        char loaded[COUNT_TEXT];
        (void)printf("%s loaded, %u %s there already, %u failed\n",
                     str_count(loaded, l.loaded, "namespace"), l.there,
                     l.there == 1 ? "was" : "were", l.failed);
    }
    return rv != CLI_OK ? rv : l.failed > 0 ? CLI_FAILED : CLI_OK;
}
