/* What a host keeps about itself: host.json and certs/ below data_dir (docs/formats.md). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/fs.h"
#include "tessera/model/reset.h"

enum { FILE_MAX = 64 * 1024 };

void path_join(char out[PATH_BYTES], const char *a, const char *b)
{
    /* Its setting limits the length of data_dir, and we choose the names below it, so they fit. */
    bool fits = str_copy(out, PATH_BYTES, a) && strlen(out) + 1 + strlen(b) < PATH_BYTES;
    tsr_assert(fits);
    strcat(out, "/");
    strcat(out, b);
}

/* Nothing on this host can replace the file. In a cluster of one host, joining again is no way out.
 */
static int lost(struct err *err, const char *name, const char *what)
{
    return err_set(err, TSR_ECORRUPT,
                   "%s in data_dir %s: put this host's own file back from a copy or, if the "
                   "cluster has other hosts, run `tessera host reset` and join again",
                   name, what);
}

/* An absent file counts as an empty one. */
static int read_pem(const char *data_dir, const char *name, char **out, struct err *err)
{
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, data_dir, name);
    int rv = fs_read_file(fs_real(), path, FILE_MAX, out, &size);
    if (rv == TSR_ENOENT) {
        *out = strdup("");
        rv = *out != NULL ? 0 : TSR_ENOMEM;
    }
    return rv == 0 ? 0 : err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
}

/* host.json is the last file that forming a cluster writes. Only a running member makes the
 * metadata store. */
static bool was_member(const char *data_dir)
{
    char path[PATH_BYTES];
    struct fs_stat st;
    path_join(path, data_dir, "meta/data.mdb");
    return fs_stat(fs_real(), path, &st) == 0;
}

/* A copy that was interrupted leaves empty files. Leaves the right one of several keys, and nothing
 * of what cannot be used. */
static void choose_certificates(struct host_files *f)
{
    char *key = NULL;
    int64_t end;
    bool trusts = cert_not_after(f->ca_pem, &end) == 0;
    if (!trusts) {
        f->ca_pem[0] = '\0';
    }
    if (cert_key_of(f->cert_pem, f->key_pem, &key) == 0) {
        free(f->key_pem);
        f->key_pem = key;
    } else {
        f->cert_pem[0] = f->key_pem[0] = '\0';
    }
    f->certificate_lost = !trusts || key == NULL;
}

enum owner { OWNER_SELF, OWNER_OTHER, OWNER_NO_HOST };

/* With the certificate of another host, for example from a backup or a template, this host would
 * only find that nobody talks to it. */
static enum owner owner_of(const struct host_files *f)
{
    uint64_t host_id = 0;
    json_auto_t *about = cert_about(f->cert_pem);
    const char *name = json_str_or(about, "subject", "");
    enum owner owner = peer_cert_parse(name, f->me.cluster_id, &host_id) && host_id == f->me.host_id
                           ? OWNER_SELF
                       : str_starts(name, "host-") ? OWNER_OTHER
                                                   : OWNER_NO_HOST;
    return owner;
}

/* Somebody put a whole certificate or key of their own here. We replace neither, as there may be no
 * other copy. */
static bool is_foreign(const struct host_files *f, enum owner owner)
{
    static const char end[] = "-----END";
    char_auto_t *key = NULL;
    bool fits = cert_key_of(f->cert_pem, f->key_pem, &key) == 0;
    return strstr(f->cert_pem, end) != NULL &&
           (owner == OWNER_NO_HOST || (!fits && strstr(f->key_pem, end) != NULL));
}

static int load_certificates(const char *data_dir, struct host_files *out, struct err *err)
{
    char *key = NULL;
    int rv = 0;
    if ((rv = read_pem(data_dir, "certs/ca.pem", &out->ca_pem, err)) != 0 ||
        (rv = read_pem(data_dir, "certs/host.pem", &out->cert_pem, err)) != 0 ||
        (rv = read_pem(data_dir, "certs/host.key", &out->key_pem, err)) != 0 ||
        (rv = read_pem(data_dir, "certs/cluster.key", &key, err)) != 0) {
        return rv;
    }
    bool good = hex_decode(key, strcspn(key, "\n"), out->cluster_key, 32) == 0;
    free(key);
    if (!good) {
        return lost(err, "certs/cluster.key", "is missing or damaged");
    }
    enum owner owner = owner_of(out);
    if (owner == OWNER_OTHER) {
        return lost(err, "certs/host.pem", "is the certificate of another host or cluster");
    }
    if (is_foreign(out, owner)) {
        return err_set(err, TSR_ECORRUPT,
                       "certs/ in data_dir has a certificate or key that is not this host's own: "
                       "move ca.pem, host.pem and host.key elsewhere and start the host again, "
                       "and it makes new ones. For a certificate of your own, set "
                       "api_cert_file");
    }
    if (owner == OWNER_NO_HOST) {
        out->cert_pem[0] = '\0';
    }
    choose_certificates(out);
    return 0;
}

int host_files_load(const char *data_dir, struct host_files *out, struct err *err)
{
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    memset(out, 0, sizeof(*out));
    path_join(path, data_dir, "host.json");
    int rv = fs_read_file(fs_real(), path, FILE_MAX, &text, &size);
    if (rv == TSR_ENOENT && was_member(data_dir)) {
        return lost(err, "host.json", "is missing, but there is a metadata store beside it");
    }
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
    }
    json_auto_t *j = json_parse(text, size);
    (void)str_copy(out->me.cluster_id, sizeof(out->me.cluster_id),
                   json_str_or(j, "cluster_id", ""));
    (void)str_copy(out->me.name, sizeof(out->me.name), json_str_or(j, "name", ""));
    out->me.host_id = (uint64_t)json_int(j, "host_id", 0);
    out->me.raft_id = (uint64_t)json_int(j, "raft_id", 0);
    out->me.chunk_bytes = (uint32_t)json_int(j, "chunk_bytes", 0);
    out->fresh = json_bool(j, "fresh", false);
    out->discard = json_bool(j, "discard", false);
    out->discard_index = json_bool(j, "discard_index", false);
    const json_t *rebuilt = json_obj(j, "rebuilt");
    (void)str_copy(out->rebuilt_code, sizeof(out->rebuilt_code), json_str_or(rebuilt, "code", ""));
    (void)str_copy(out->rebuilt_reason, sizeof(out->rebuilt_reason),
                   json_str_or(rebuilt, "reason", ""));
    out->forking = json_bool(j, "forking", false);
    rv = lineage_parse(json_object_get(j, "lineage"), &out->lineage);
    if (rv != 0 || (out->forking && out->lineage.count == 0) || out->me.host_id == 0 ||
        out->me.raft_id == 0 || out->me.chunk_bytes == 0) {
        return lost(err, "host.json", "is damaged");
    }
    rv = load_certificates(data_dir, out, err);
    if (rv != 0) {
        host_files_free(out);
    }
    return rv;
}

static int write_text(const char *dir, const char *name, const char *text)
{
    char path[PATH_BYTES];
    path_join(path, dir, name);
    return fs_write_file(fs_real(), path, text, strlen(text));
}

int host_files_store(const char *data_dir, const struct host_files *f)
{
    char certs[PATH_BYTES], key[66];
    int rv;
    path_join(certs, data_dir, "certs");
    hex_encode(f->cluster_key, 32, key);
    strcat(key, "\n");
    if ((rv = fs_mkdirs(fs_real(), certs)) != 0 ||
        (rv = write_text(certs, "ca.pem", f->ca_pem)) != 0 ||
        (rv = write_text(certs, "host.pem", f->cert_pem)) != 0 ||
        (rv = write_text(certs, "host.key", f->key_pem)) != 0 ||
        (rv = write_text(certs, "cluster.key", key)) != 0 ||
        (rv = fs_sync_dir(fs_real(), data_dir)) != 0) {
        return rv;
    }
    return host_files_store_identity(data_dir, f);
}

int host_files_store_identity(const char *data_dir, const struct host_files *f)
{
    json_auto_t *j =
        json_pack("{s:s,s:s,s:I,s:I,s:I}", "cluster_id", f->me.cluster_id, "name", f->me.name,
                  "host_id", (json_int_t)f->me.host_id, "raft_id", (json_int_t)f->me.raft_id,
                  "chunk_bytes", (json_int_t)f->me.chunk_bytes);
    if (f->lineage.count > 0) {
        json_object_set_new(j, "lineage", lineage_json(&f->lineage));
        json_set_bool(j, "forking", f->forking);
    }
    if (f->fresh) {
        json_set_bool(j, "fresh", true);
    }
    if (f->discard) {
        json_set_bool(j, "discard", true);
        json_set_bool(j, "discard_index", f->discard_index);
    }
    if (f->rebuilt_code[0] != '\0') {
        json_object_set_new(
            j, "rebuilt",
            json_pack("{s:s,s:s}", "code", f->rebuilt_code, "reason", f->rebuilt_reason));
    }
    char_auto_t *text = j != NULL ? json_text(j, NULL) : NULL;
    if (text == NULL) {
        return TSR_ENOMEM;
    }
    return write_text(data_dir, "host.json", text);
}

/* While the certificate is being replaced, host.key has both keys. */
int host_files_replace(const char *data_dir, const struct host_files *now,
                       const struct host_files *next)
{
    char certs[PATH_BYTES];
    bool key = strcmp(now->key_pem, next->key_pem) != 0;
    path_join(certs, data_dir, "certs");
    if (key) {
        char_auto_t *both = NULL;
        tsr_assert(asprintf(&both, "%s%s", next->key_pem, now->key_pem) >= 0);
        int rv = write_text(certs, "host.key", both);
        if (rv != 0) {
            return rv;
        }
    }
    int rv = strcmp(now->ca_pem, next->ca_pem) != 0 ? write_text(certs, "ca.pem", next->ca_pem) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = strcmp(now->cert_pem, next->cert_pem) != 0 ? write_text(certs, "host.pem", next->cert_pem)
                                                    : 0;
    if (rv == 0 && key) {
        (void)write_text(certs, "host.key", next->key_pem); /* an old key does no harm there */
    }
    return rv;
}

void host_files_free(struct host_files *f)
{
    free(f->ca_pem);
    free(f->cert_pem);
    free(f->key_pem);
    f->ca_pem = f->cert_pem = f->key_pem = NULL;
}

static int remove_entry(void *arg, const char *name, bool is_dir)
{
    char path[PATH_BYTES];
    if (reset_keeps_entry(name)) {
        return 0;
    }
    path_join(path, arg, name);
    return is_dir ? remove_tree(path) : fs_unlink(fs_real(), path);
}

int remove_tree(const char *path)
{
    char copy[PATH_BYTES];
    (void)str_copy(copy, sizeof(copy), path);
    int rv = fs_list(fs_real(), path, remove_entry, copy);
    if (rv == TSR_ENOENT) {
        return 0;
    }
    return rv != 0 || reset_keeps_directory(path) ? rv : fs_unlink(fs_real(), path);
}
