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
 * crash in between, the next start continues. The KEPT newest folders in damaged/ stay, and so do
 * those of former_history.h. blobs/ and index/ stay in place, except that a damaged chunk index is
 * moved away as well, and made again from blobs/. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "host/parts.h"
#include "tessera/host/fork.h"
#include "tessera/host/former_history.h"
#include "host/recheck.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"
#include "tessera/host/background.h"
#include "tessera/host/rejoin.h"
#include "tessera/base/raft_id.h"
#include "tessera/model/warning_codes.h"

enum { KEPT = 3, NOTE_MAX = 16 * 1024, NAME_BYTES = 64, REBUILT_TOLD_MS = 70 * 1000 };

/* --- the note ------------------------------------------------------------------------------- */

int damage_load(struct local_host *h)
{
    struct damage *out = &h->damage;
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    memset(out, 0, sizeof(*out));
    path_join(path, h->cfg->data_dir, "damage.json");
    int rv = fs_read_file(h->env.fs, path, NOTE_MAX, &text, &size);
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
    if (out->nonce[0] != '\0' || recheck_confirms(h, out)) {
        out->noted = true;
        return 0;
    }
    memset(out, 0, sizeof(*out));
    rv = damage_forget(h);
    return rv == 0 ? TSR_ENOENT : rv;
}

int damage_store(const struct local_host *h, const struct damage *damage)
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
    path_join(path, h->cfg->data_dir, "damage.json");
    return fs_write_file(h->env.fs, path, text, size);
}

int damage_forget(const struct local_host *h)
{
    char path[PATH_BYTES];
    path_join(path, h->cfg->data_dir, "damage.json");
    int rv = fs_unlink(h->env.fs, path);
    return rv == TSR_ENOENT ? 0 : rv;
}

void damage_set(struct damage *damage, const char *code, const char *reason)
{
    memset(damage, 0, sizeof(*damage));
    (void)str_copy(damage->code, sizeof(damage->code), code);
    (void)str_copy(damage->reason, sizeof(damage->reason), reason);
}

void damage_rebuild(struct local_host *h, const char *code, const char *reason, bool index)
{
    struct damage damage;
    damage_set(&damage, code, reason);
    damage.index = index;
    log_error("daemon", "%s: %s: this host stops serving and rebuilds its store", code, reason);
    if (damage_store(h, &damage) == 0) {
        local_host_restart(h);
    }
    local_host_exit(h, EXIT_DAMAGED);
}

void damage_follow(struct local_host *h, const struct generation_statement *other,
                   const char *reason)
{
    struct damage note;
    damage_set(&note, WARNING_NEW_GENERATION, reason);
    note.follows = true;
    note.lineage = other->lineage;
    note.contact = other->contact;
    int rv = damage_store(h, &note);
    if (rv != 0) {
        log_warn("daemon", "this host cannot rejoin yet: damage.json cannot be written: %s",
                 err_text(rv));
        return;
    }
    log_warn("daemon", "%s", reason);
    local_host_restart(h);
    local_host_exit(h, EXIT_RESOURCES);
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
static void prune(struct fs *fs, const char *damaged)
{
    struct folders f = {.count = 0};
    char path[PATH_BYTES];
    if (fs_list(fs, damaged, note_folder, &f) != 0) {
        return;
    }
    qsort(f.names, f.count, NAME_BYTES, by_name);
    for (size_t i = 0; i + KEPT < f.count; i++) {
        path_join(path, damaged, f.names[i]);
        if (!former_history_is_in(fs, damaged, f.names[i]) ||
            !former_history_is_certain(f.names[i])) {
            (void)remove_tree(fs, path); /* what cannot be deleted only takes up space */
        }
    }
}

static int move_one(const struct local_host *h, const char *target, const char *name)
{
    char from[PATH_BYTES], to[PATH_BYTES];
    struct fs_stat st;
    path_join(from, h->cfg->data_dir, name);
    int rv = fs_stat(h->env.fs, from, &st);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    if ((rv = fs_mkdirs(h->env.fs, target)) != 0) {
        return rv;
    }
    path_join(to, target, name);
    return fs_rename(h->env.fs, from, to);
}

int damage_quarantine(struct local_host *h, uint64_t raft_id, const char *const *names,
                      size_t count)
{
    char damaged[PATH_BYTES], target[PATH_BYTES], unfinished[PATH_BYTES], folder[NAME_BYTES];
    struct tm tm;
    time_t now = (time_t)(h->env.ops->own_clock_us(h) / 1000000);
    (void)gmtime_r(&now, &tm);
    size_t n = strftime(folder, sizeof(folder), "%Y%m%dT%H%M%SZ", &tm);
    bool is_history = former_history_is_in(h->env.fs, h->cfg->data_dir, FORMER_HISTORY_UNFINISHED);
    bool diverged = is_history && strcmp(h->files.rebuilt_code, WARNING_STATE_DIVERGED) == 0;
    (void)snprintf(folder + n, sizeof(folder) - n, "-%llu%s",
                   (unsigned long long)raft_id_incarnation(raft_id),
                   diverged ? FORMER_HISTORY_DIVERGED : "");
    path_join(damaged, h->cfg->data_dir, "damaged");
    path_join(target, damaged, folder);
    path_join(unfinished, h->cfg->data_dir, FORMER_HISTORY_UNFINISHED);
    int rv = is_history ? fs_mkdirs(h->env.fs, damaged) : 0;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        rv = move_one(h, is_history ? unfinished : target, names[i]);
    }
    if (rv == 0 && is_history) {
        rv = fs_rename(h->env.fs, unfinished, target);
    }
    if (rv == 0) {
        rv = fs_sync_dir(h->env.fs, h->cfg->data_dir);
    }
    prune(h->env.fs, damaged);
    return rv;
}

static int discard(struct local_host *h, bool index)
{
    static const char *const names[] = {"raft", "meta", "index"};
    return damage_quarantine(h, h->files.me.raft_id - 1, names, index ? 3 : 2);
}

/* host.json says `discard`. */
static int damage_resume(struct local_host *h)
{
    int rv = damage_forget(h);
    if (rv != 0) {
        return rv;
    }
    rv = discard(h, h->files.discard_index);
    if (rv != 0) {
        return rv;
    }
    rv = fork_guard(h->env.fs, h->cfg->data_dir, &h->files);
    if (rv != 0) {
        return rv;
    }
    h->files.discard = h->files.discard_index = false;
    h->files.fresh = true;
    return local_host_store_files(h);
}

int damage_finish(struct local_host *h, uint64_t raft_id)
{
    struct host_files before = h->files;
    int rv = host_files_keep_room(h->env.fs, h->cfg->data_dir, h->env.sizes.first_start_bytes);
    bool contradicted = strcmp(h->damage.code, WARNING_TWO_HISTORIES) == 0;
    if (rv == 0 && (contradicted || strcmp(h->damage.code, WARNING_STATE_DIVERGED) == 0)) {
        rv = former_history_begin(h);
    }
    if (rv != 0) {
        return rv;
    }
    h->files.me.raft_id = raft_id;
    h->files.discard = true;
    h->files.rebuilt_code[0] = '\0';
    if (!contradicted &&
        strcmp(h->damage.code, WARNING_NEW_GENERATION) != 0) { /* a disk is suspect */
        (void)str_copy(h->files.rebuilt_code, sizeof(h->files.rebuilt_code), h->damage.code);
        (void)str_copy(h->files.rebuilt_reason, sizeof(h->files.rebuilt_reason), h->damage.reason);
    }
    h->files.discard_index = h->damage.index;
    rv = local_host_store_files(h);
    if (rv != 0) {
        h->files = before; /* the leader is asked again, and gives the same incarnation */
        return rv;
    }
    rv = damage_resume(h);
    return rv == TSR_ENOSPC ? 0 : rv; /* the next start has room for the rest */
}

/* A host that was rebuilt after damage says so for a minute (cluster/members/rejoin.c). Then it
 * forgets that. Otherwise each later start would call a healthy host damaged. */
void damage_forget_rebuilt(struct local_host *h)
{
    if (h->files.rebuilt_code[0] != '\0' &&
        loop_now_ms(h->env.control) - h->started_ms >= REBUILT_TOLD_MS) {
        h->files.rebuilt_code[0] = h->files.rebuilt_reason[0] = '\0';
        background_remove_member(h, "host.json", "rebuilt");
    }
}

/* --- at a start ----------------------------------------------------------------------------- */

/* An earlier process noted damage, so nothing of the old log and store is opened. Returns only if
 * this host can ask the others. */
static void noted_damage(struct local_host *h)
{
    struct err err = {0};
    if (h->files.certificate_lost) { /* no other host would listen */
        log_error(
            "daemon",
            "cannot start: %s: %s. And certs/ in data_dir is damaged: put its files back from "
            "a copy or, if the cluster has other hosts, run `tessera host reset` and join again",
            h->damage.code, h->damage.reason);
        local_host_exit(h, EXIT_DAMAGED);
    }
    if (h->damage.follows) {
        h->files.lineage = h->damage.lineage; /* host.json follows when the leader has agreed */
    }
    if (!rejoin_possible(h) || h->env.ops->enter_generation(h, &err) != 0) {
        log_error("daemon", "cannot start: %s: %s", h->damage.code, h->damage.reason);
        (void)damage_forget(h); /* nobody can confirm the damage, and this host has the only data */
        local_host_exit(h, EXIT_DAMAGED);
    }
}

int damage_look(struct local_host *h)
{
    int rv = h->files.discard ? damage_resume(h) : 0;
    if (rv != 0 || damage_load(h) != 0) {
        return rv;
    }
    noted_damage(h);
    return TSR_ECORRUPT;
}

bool damage_leads_to_rejoin(struct local_host *h, int rv, const char *reason)
{
    if (h->damage.noted) {
        return true;
    }
    if (rv != TSR_ECORRUPT || h->damage.code[0] == '\0' || !rejoin_possible(h) ||
        h->files.certificate_lost) {
        return false;
    }
    (void)str_copy(h->damage.reason, sizeof(h->damage.reason), reason);
    return true;
}
