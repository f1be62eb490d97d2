/* What a backup file contains, as the command reports it and decides by it. */
#ifndef AGENTS_BACKUP_BACKUP_FACTS_H
#define AGENTS_BACKUP_BACKUP_FACTS_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"
#include "tessera/model/backup_file.h"
#include "tessera/sys/fs.h"

/* Reads and checks the whole file, with the errors of backup_file_open. *out is a new object in any
 * case, and never has a secret:
 *
 *   whole;
 *   from the head, as far as there is one: cluster_id, name, made_at, made_at_us, index, version,
 *   secrets, stale (null if the head does not say), time_in_doubt, metadata_only, and follows
 *   (backup_order.h);
 *   of a whole file: digest, images, image_bytes, hosts, users, projects, drill, generation, and
 *   `history`, which changes with each restore of the cluster;
 *   unless they are empty, `continues` (lineage_continued) and `only_in_ceph` (ids of images). */
int backup_facts(struct fs *fs, const char *path, json_t **out, struct err *err);
/* Checks the whole file, and then calls @cb as backup_file_scan does. */
int backup_facts_each_record(const char *path, backup_record_cb cb, void *arg, struct err *err);

/* After a restore or a recovery the log continues from an earlier index, so indexes of two
 * histories say nothing about each other. A lossless takeover continues its history. */
bool backup_facts_same_history(const json_t *a, const json_t *b);

/* Writes a copy of the backup at @from, whose head also has these @members, and syncs it. */
int backup_facts_copy(struct fs *fs, const char *from, const char *to, json_t *members,
                      int64_t *size_out);

#endif
