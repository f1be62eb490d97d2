/* What a host that cannot trust its log, vote or store notes, and how it removes the files.
 *
 * damage.json says that this host must not use its log and store any more. The host writes it when
 * the leader (cluster/members/rejoin.c) tells it to rebuild, when it could not read a page of a
 * store while running, and before it sends the nonce in it to a leader. The next process checks
 * whether the damage is real (recheck.c), and deletes a note that is wrong. If the note is
 * right, or if log or store cannot be opened, the start continues in rejoin.c. Damage that a start
 * finds leaves no note, so an operator who restores the right files only has to start the host
 * again. A host that rejoins a recovered cluster takes the same way, and notes that generation.
 *
 * damage_finish writes the new incarnation and "discard" into host.json in one step, moves raft/
 * and meta/ to damaged/<time>-<old incarnation>/, and removes "discard" from host.json. After a
 * crash in between, the next start continues. The KEPT newest folders in damaged/ stay. blobs/ and
 * index/ stay in place, except that a damaged chunk index is moved away as well, and made again
 * from blobs/. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "daemon/daemon.h"
#include "daemon/forming/fork.h"
#include "daemon/storage/recheck.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/notify.h"
#include "tessera/sys/signal.h"
#include "tessera/base/raft_id.h"
#include "tessera/model/warning_codes.h"

enum { KEPT = 3, NOTE_MAX = 16 * 1024, NAME_BYTES = 64 };

/* --- the note ------------------------------------------------------------------------------- */

int damage_load(const char *data_dir, struct damage *out)
{
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    memset(out, 0, sizeof(*out));
    path_join(path, data_dir, "damage.json");
    int rv = fs_read_file(fs_real(), path, NOTE_MAX, &text, &size);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *note = json_parse(text, size);
    /* An unreadable note still says that there is damage. */
    (void)str_copy(out->code, sizeof(out->code), json_str_or(note, "code", WARNING_LOG_DAMAGED));
    (void)str_copy(out->reason, sizeof(out->reason),
                   json_str_or(note, "reason", "damage.json cannot be read"));
    (void)str_copy(out->nonce, sizeof(out->nonce), json_str_or(note, "nonce", ""));
    out->index = json_bool(note, "index", false);
    const json_t *lineage = json_obj(note, "lineage"); /* one that is damaged is found again */
    out->follows = lineage != NULL && lineage_parse(lineage, &out->lineage) == 0;
    generation_contact_parse(json_obj(note, "contact"), &out->contact);
    if (out->nonce[0] != '\0' || recheck_confirms(data_dir, out)) {
        return 0;
    }
    memset(out, 0, sizeof(*out));
    rv = damage_forget(data_dir);
    return rv == 0 ? TSR_ENOENT : rv;
}

int damage_store(const char *data_dir, const struct damage *damage)
{
    char path[PATH_BYTES];
    size_t size = 0;
    json_auto_t *note = json_pack("{s:s,s:s,s:s,s:b}", "code", damage->code, "reason",
                                  damage->reason, "nonce", damage->nonce, "index", damage->index);
    if (damage->follows) {
        json_object_set_new(note, "contact", generation_contact_json(&damage->contact));
        json_object_set_new(note, "lineage", lineage_json(&damage->lineage));
    }
    char_auto_t *text = note != NULL ? json_text(note, &size) : NULL;
    if (text == NULL) {
        return TSR_ENOMEM;
    }
    path_join(path, data_dir, "damage.json");
    return fs_write_file(fs_real(), path, text, size);
}

int damage_forget(const char *data_dir)
{
    char path[PATH_BYTES];
    path_join(path, data_dir, "damage.json");
    int rv = fs_unlink(fs_real(), path);
    return rv == TSR_ENOENT ? 0 : rv;
}

void damage_set(struct damage *damage, const char *code, const char *reason)
{
    memset(damage, 0, sizeof(*damage));
    (void)str_copy(damage->code, sizeof(damage->code), code);
    (void)str_copy(damage->reason, sizeof(damage->reason), reason);
}

void damage_rebuild(struct daemon *d, const char *code, const char *reason, bool index)
{
    struct damage damage;
    damage_set(&damage, code, reason);
    damage.index = index;
    log_error("daemon", "%s: %s: this host stops serving and rebuilds its store", code, reason);
    if (damage_store(d->cfg.data_dir, &damage) == 0) {
        exec_self(d->argv);
    }
    log_exit(EXIT_DAMAGED);
}

void damage_follow(struct daemon *d, const struct generation_statement *other, const char *reason)
{
    struct damage note;
    damage_set(&note, WARNING_NEW_GENERATION, reason);
    note.follows = true;
    note.lineage = other->lineage;
    note.contact = other->contact;
    int rv = damage_store(d->cfg.data_dir, &note);
    if (rv != 0) {
        log_warn("daemon", "this host cannot rejoin yet: damage.json cannot be written: %s",
                 err_text(rv));
        return;
    }
    log_warn("daemon", "%s", reason);
    exec_self(d->argv);
    log_exit(EXIT_RESOURCES);
}

/* Uses the program's path, so that the process keeps its name, or the kernel's link if the file was
 * replaced. */
void exec_self(char **argv)
{
    char path[PATH_BYTES];
    /* Opening a large store may take longer than the watchdog waits. manager_serving arms it. */
    (void)notify_send("WATCHDOG_USEC=0\nSTATUS=Restarting");
    log_flush();
    signals_pass_on();
    ssize_t n = readlink("/proc/self/exe", path, sizeof(path) - 1);
    if (n > 0) {
        path[n] = '\0';
        (void)execv(path, argv);
    }
    (void)execv("/proc/self/exe", argv);
}

/* --- moving aside --------------------------------------------------------------------------- */

struct folders {
    char names[64][NAME_BYTES];
    size_t count;
};

static int note_folder(void *arg, const char *name, bool is_dir)
{
    struct folders *f = arg;
    if (is_dir && f->count < sizeof(f->names) / sizeof(f->names[0]) &&
        str_copy(f->names[f->count], NAME_BYTES, name)) {
        f->count++;
    }
    return 0;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* Names begin with the time, so the oldest come first. */
static void prune(const char *damaged)
{
    struct folders f = {.count = 0};
    char path[PATH_BYTES];
    if (fs_list(fs_real(), damaged, note_folder, &f) != 0) {
        return;
    }
    qsort(f.names, f.count, NAME_BYTES, by_name);
    for (size_t i = 0; i + KEPT < f.count; i++) {
        path_join(path, damaged, f.names[i]);
        (void)remove_tree(path); /* what cannot be deleted only takes up space */
    }
}

static int move_one(const char *data_dir, const char *target, const char *name)
{
    char from[PATH_BYTES], to[PATH_BYTES];
    struct fs_stat st;
    path_join(from, data_dir, name);
    int rv = fs_stat(fs_real(), from, &st);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    if ((rv = fs_mkdirs(fs_real(), target)) != 0) {
        return rv;
    }
    path_join(to, target, name);
    return fs_rename(fs_real(), from, to);
}

int damage_quarantine(const char *data_dir, uint64_t raft_id, const char *const *names,
                      size_t count)
{
    char damaged[PATH_BYTES], target[PATH_BYTES], folder[NAME_BYTES];
    struct tm tm;
    time_t now = time(NULL);
    (void)gmtime_r(&now, &tm);
    size_t n = strftime(folder, sizeof(folder), "%Y%m%dT%H%M%SZ", &tm);
    (void)snprintf(folder + n, sizeof(folder) - n, "-%llu",
                   (unsigned long long)raft_id_incarnation(raft_id));
    path_join(damaged, data_dir, "damaged");
    path_join(target, damaged, folder);
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        rv = move_one(data_dir, target, names[i]);
    }
    if (rv == 0) {
        rv = fs_sync_dir(fs_real(), data_dir);
    }
    prune(damaged);
    return rv;
}

static int discard(struct daemon *d, bool index)
{
    static const char *const names[] = {"raft", "meta", "index"};
    return damage_quarantine(d->cfg.data_dir, d->files.me.raft_id - 1, names, index ? 3 : 2);
}

int damage_finish(struct daemon *d, uint64_t raft_id)
{
    d->files.me.raft_id = raft_id;
    d->files.discard = true;
    if (strcmp(d->damage.code, WARNING_NEW_GENERATION) != 0) { /* otherwise no disk needs a check */
        (void)str_copy(d->files.rebuilt_code, sizeof(d->files.rebuilt_code), d->damage.code);
        (void)str_copy(d->files.rebuilt_reason, sizeof(d->files.rebuilt_reason), d->damage.reason);
    }
    d->files.discard_index = d->damage.index;
    int rv = host_files_store(d->cfg.data_dir, &d->files);
    return rv == 0 ? damage_resume(d) : rv;
}

int damage_resume(struct daemon *d)
{
    int rv = damage_forget(d->cfg.data_dir);
    if (rv != 0) {
        return rv;
    }
    rv = discard(d, d->files.discard_index);
    if (rv != 0) {
        return rv;
    }
    rv = fork_guard(d->cfg.data_dir, &d->files);
    if (rv != 0) {
        return rv;
    }
    d->files.discard = d->files.discard_index = false;
    d->files.fresh = true;
    return host_files_store(d->cfg.data_dir, &d->files);
}
