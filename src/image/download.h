/* What others need to know of download.c besides tessera/image.h. */
#ifndef IMAGE_DOWNLOAD_H
#define IMAGE_DOWNLOAD_H

#include "tessera/base/json.h"

/* Whether the image's @record names a host with a complete replica. */
bool download_has_replica(const json_t *record);

/* Keeps a download that was just opened out of notices and of the count of downloads. */
struct image_download;
void download_leave_uncounted(struct image_download *d);
/* The pieces of a download that was just opened come with their frames, where they have any. */
void download_with_frames(struct image_download *d);
/* As replica_reader_no_files. Call it right after opening. */
void download_no_files(struct image_download *d);

#endif
