/* The small files that a host keeps below data_dir (docs/formats.md). All calls block. */
#ifndef TESSERA_HOST_FILES_H
#define TESSERA_HOST_FILES_H

#include "tessera/cluster.h"
#include "tessera/cluster/generation.h"
#include "tessera/sys/fs.h"

enum { PATH_BYTES = 1200 };

/* What a host of a cluster stores about itself. */
struct host_files {
    /* host.json */
    struct host_identity me;
    struct lineage lineage;
    bool forking;                /* the newest generation is not in log and store yet (fork.c) */
    bool fresh;                  /* this incarnation has never run: raft/ may be empty */
    bool discard, discard_index; /* raft/ and meta/ (and index/) belong to an older incarnation */
    char rebuilt_code[24], rebuilt_reason[ERR_MSG_SIZE]; /* why there is this incarnation; or "" */

    /* certs/, which only the host's owner reads and writes */
    char *ca_pem, *cert_pem, *key_pem;
    uint8_t cluster_key[32];
    bool certificate_lost; /* what is missing is "" above; the store has what it takes */
};
/* Reads host.json, and zeroes the rest of @out. TSR_ENOENT: the host is in no cluster. */
int host_files_load_identity(struct fs *fs, const char *data_dir, struct host_files *out,
                             struct err *err);
/* Replaces host.json in one step. */
int host_files_store_identity(struct fs *fs, const char *data_dir, const struct host_files *files);
/* Returns TSR_ECORRUPT, and says in @err what to do about the file @name, which @what. */
int host_files_lost(struct err *err, const char *name, const char *what);

/* A @value of NULL removes the file. */
int host_files_write_json(struct fs *fs, const char *dir, const char *name, const json_t *value);
/* NULL if the file is missing or damaged. */
json_t *host_files_read_json(struct fs *fs, const char *dir, const char *name);

/* The first start after a join, a rejoin, a takeover or a restore has to write, and the disk may
 * fill up before it. So the host reserves space before it stores its new identity, and frees that
 * space when it starts. After TSR_ENOSPC, the caller must not store the new identity. */
enum { HOST_FIRST_START_BYTES = 1024 * 1024 };
int host_files_keep_room(struct fs *fs, const char *data_dir, int64_t bytes);
void host_files_free_room(struct fs *fs, const char *data_dir);

void path_join(char out[PATH_BYTES], const char *a, const char *b);
/* Deletes everything below the folder, and the folder itself. It may be absent. */
int remove_tree(struct fs *fs, const char *path);

#endif
