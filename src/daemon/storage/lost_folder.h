/* Notices that somebody has deleted the log or the store of a running host. Private to daemon/. */
#ifndef DAEMON_STORAGE_LOST_FOLDER_H
#define DAEMON_STORAGE_LOST_FOLDER_H

struct daemon;

void lost_folder_watch(struct daemon *d);
void lost_folder_end(void);

#endif
