#include "cli/backup/backup_fetch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/backup/backup_facts.h"
#include "cli/transfer/transfer.h"

/* An older host says only in its reply that a backup may be stale. */
static int mark_stale(struct backup_fetch *c)
{
    char copy[USER_FILE_ROOM + 16];
    (void)snprintf(copy, sizeof(copy), "%s.head", c->to.part);
    int rv = backup_facts_copy_as_stale(fs_real(), c->to.part, copy, &c->bytes);
    if (rv == 0) {
        rv = fs_rename(fs_real(), copy, c->to.part);
    }
    if (rv != 0) {
        (void)unlink(copy);
    }
    return rv;
}

/* Reads the part from the disk, not from the page cache. One of a newer format cannot be checked,
 * and `--keep` then deletes nothing. */
static bool read_back(struct backup_fetch *c, int fd)
{
    struct err err = {0};
    json_auto_t *facts = NULL;
    if (fdatasync(fd) != 0 && errno != EINVAL && errno != ENOTSUP) {
        (void)fprintf(stderr, "tessera: %s: %s\n", c->to.path, strerror(errno));
        return false;
    }
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    int rv = backup_facts(fs_real(), c->to.part, &facts, &err);
    c->images = json_int(facts, "images", 0);
    bool marked = json_bool(facts, "stale", false);
    if (rv == 0 && c->stale && !marked && (rv = mark_stale(c)) != 0) {
        (void)err_set(&err, rv, "its header cannot be written: %s", err_text(rv));
    }
    c->stale = c->stale || marked;
    if (rv != 0 && rv != TSR_ENOTSUP) {
        (void)fprintf(stderr, "tessera: %s was not written: %s\n", c->to.path, err.msg);
    }
    return rv == 0 || rv == TSR_ENOTSUP;
}

int backup_fetch(struct backup_fetch *c, int fd)
{
    struct cli *cli = c->cli;
    char url[700];
    (void)snprintf(url, sizeof(url), "%s/v1/backup%s", cli->base,
                   c->secrets ? "?secrets=true" : "");
    cli->told_age = true; /* the warning about a stale backup says more */
    int rv = cli_receive(cli, url, fd, c->to.path, &c->bytes);
    c->stale = cli->stale;
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->removed) { /* an older host sends a backup all the same */
        (void)fputs("tessera: this host was removed from the cluster, so what it knows is out of "
                    "date: make the backup on another host\n",
                    stderr);
        return CLI_UNAVAILABLE;
    }
    return c->to.direct || read_back(c, fd) ? CLI_OK : CLI_FAILED;
}
