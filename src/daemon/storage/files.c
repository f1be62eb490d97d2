/* The files in certs/ below data_dir, which go with host.json (docs/formats.md). */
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

enum { FILE_MAX = 64 * 1024 };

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
        return host_files_lost(err, "certs/cluster.key", "is missing or damaged");
    }
    enum owner owner = owner_of(out);
    if (owner == OWNER_OTHER) {
        return host_files_lost(err, "certs/host.pem",
                               "is the certificate of another host or cluster");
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
    int rv = host_files_load_identity(fs_real(), data_dir, out, err);
    if (rv == 0 && (rv = load_certificates(data_dir, out, err)) != 0) {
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
    int rv = host_files_keep_room(fs_real(), data_dir, HOST_FIRST_START_BYTES);
    path_join(certs, data_dir, "certs");
    hex_encode(f->cluster_key, 32, key);
    strcat(key, "\n");
    if (rv != 0 || (rv = fs_mkdirs(fs_real(), certs)) != 0 ||
        (rv = write_text(certs, "ca.pem", f->ca_pem)) != 0 ||
        (rv = write_text(certs, "host.pem", f->cert_pem)) != 0 ||
        (rv = write_text(certs, "host.key", f->key_pem)) != 0 ||
        (rv = write_text(certs, "cluster.key", key)) != 0 ||
        (rv = fs_sync_dir(fs_real(), data_dir)) != 0) {
        return rv;
    }
    return host_files_store_identity(fs_real(), data_dir, f);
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
