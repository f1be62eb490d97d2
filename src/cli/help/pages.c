#include "cli/help/pages.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

static const char folder[] = "docs/", suffix[] = ".md";

/* The length of the page's name at the start of @text, or 0 if there is none. */
static int name_length(const char *text)
{
    size_t stem = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-/");
    return stem > 0 && str_starts(text + stem, suffix) ? (int)(stem + strlen(suffix)) : 0;
}

bool pages_is_name(const char *word)
{
    return name_length(word) > 0;
}

/* The pages that belong to this program are those of its installation, or of its source tree. A
 * program that was copied by itself gets those of the package. */
static FILE *open_page(const char *name)
{
    char self[PATH_MAX] = "", path[PATH_MAX];
    const char *bin = readlink("/proc/self/exe", self, sizeof(self) - 1) > 0 ? dirname(self) : "";
    const char *const places[][2] = {
        {bin, "/../share/tessera/docs"}, {bin, "/../../../docs"}, {"", "/usr/share/tessera/docs"}};
    FILE *page = NULL;
    for (size_t i = 0; page == NULL && i < array_len(places); i++) {
        int size = snprintf(path, sizeof(path), "%s%s/%.*s", places[i][0], places[i][1],
                            name_length(name), name);
        page = size < (int)sizeof(path) ? fopen(path, "re") : NULL;
    }
    return page;
}

static int explain_missing(const char *name)
{
    FILE *index = open_page("index.md");
    if (index == NULL) {
        (void)fputs("tessera: the manual is not installed; the package tessera-client has it\n",
                    stderr);
        return CLI_FAILED;
    }
    (void)fclose(index);
    (void)fprintf(stderr,
                  "tessera: the manual has no page %.*s; `tessera help docs/index.md` lists all\n",
                  name_length(name), name);
    return CLI_USAGE;
}

int pages_print(const char *name)
{
    FILE *page = open_page(str_starts(name, folder) ? name + strlen(folder) : name);
    if (page == NULL) {
        return explain_missing(name);
    }
    for (int c = getc(page); c != EOF; c = getc(page)) {
        (void)putchar(c);
    }
    bool failed = ferror(page) != 0;
    if (failed) {
        (void)fprintf(stderr, "tessera: the page cannot be read: %s\n", strerror(errno));
    }
    (void)fclose(page);
    return failed ? CLI_FAILED : CLI_OK;
}
