/* Reads an image's own bytes from a directory of backups, through its map if it has one. */
#ifndef AGENTS_BACKUP_BACKUP_MAP_H
#define AGENTS_BACKUP_BACKUP_MAP_H

#include "agents/backup/backup_objects.h"
#include "tessera/model/image_map.h"

enum { BACKUP_MAP_KEPT = MAP_GROUPS_MAX + 2 };

/* A zeroed one may be closed. */
struct backup_map {
    const struct manifest *plain; /* the image's chunks */
    /* private */
    const struct backup_dir *dir;
    struct manifest stored;
    struct image_map map;
    struct backup_map_chunk {
        uint32_t n;
        uint64_t used; /* 0: it has no chunk */
        char *data;
    } kept[BACKUP_MAP_KEPT];
    uint64_t uses;
    struct err err; /* of the last stored chunk that could not be read */
};

/* @mapped: what the image's record says. Close @out in either case. */
int backup_map_open(struct backup_map *out, const struct backup_dir *dir,
                    const struct chunk_id *manifest, bool mapped, struct err *err);
/* Reads and verifies chunk @n of `plain`. */
int backup_map_read(struct backup_map *m, uint32_t n, void *out, struct err *err);
void backup_map_close(struct backup_map *m);

#endif
