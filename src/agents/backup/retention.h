/* Which backups the options --keep, --keep-daily and so on keep. Pure.
 *
 * The rules apply in turn, as in Proxmox Backup Server. Each keeps the newest backup of its next N
 * periods. It skips periods without a backup, and those in which an earlier rule keeps one. Periods
 * are in UTC, as the names of backups are, and weeks begin on Monday. */
#ifndef AGENTS_BACKUP_RETENTION_H
#define AGENTS_BACKUP_RETENTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum retention_rule { KEEP_LAST, KEEP_DAILY, KEEP_WEEKLY, KEEP_MONTHLY, KEEP_YEARLY, KEEP_RULES };

/* All zeros: every backup is kept. */
struct retention {
    size_t keep[KEEP_RULES];
};
bool retention_is_set(const struct retention *retention);

struct retention_backup {
    int64_t made_at; /* in seconds, from 1970 to 9999; a wrong clock may have put it out of order */
    bool doubted;    /* the cluster's time was in doubt then */
    bool complete;   /* it is not stale, and lacks no data */
    bool kept;       /* the result */
};
/* @backups: the newest one comes first. A backup that is not complete never takes the place of a
 * complete one. But it keeps its own, because one bad chunk must not cost a year of backups.
 *
 * In the same way, a backup with a doubted date never takes the period of another one. While the
 * newest date is doubted, the periods forget nothing, and only --keep goes on. */
void retention_apply(const struct retention *retention, struct retention_backup *backups,
                     size_t count);

#endif
