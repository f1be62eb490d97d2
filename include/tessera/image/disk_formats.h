/* Which values of disk_format a new image may have: those of the setting disk_formats, and gpt with
 * disk_format_gpt. disk_formats does not bind images that were stored before, here or in another
 * service: they stay usable, and migrations, mirrors and restores bring them along.
 *
 * Nova declares a backup with the format of the server's base image, and corrects that before it
 * sends the data. It declares the snapshot of a server on a volume as raw, and sends no data. The
 * format of such a record is provisional, and is judged when data arrives.
 * Thread: any. */
#ifndef TESSERA_IMAGE_DISK_FORMATS_H
#define TESSERA_IMAGE_DISK_FORMATS_H

#include "tessera/image.h"

/* This property marks data that was stored before, and lasts until the image has that data. */
#define DISK_FORMATS_STORED_BEFORE "tessera_stored_before"

/* @format is one of the Image API. */
bool disk_formats_offer(const struct image_limits *limits, const char *format);
/* TSR_EINVAL if a new image may not have @format, which may be NULL. */
int disk_formats_check(const struct image_limits *limits, const char *format, struct err *err);
/* The same for giving @format to the image that has the @record. */
int disk_formats_check_change(const struct image_limits *limits, const struct caller *caller,
                              const json_t *record, const char *format, struct err *err);
/* Whether a new image with these @properties has a provisional format. */
bool disk_formats_begins_provisional(const json_t *properties);
bool disk_formats_is_provisional(const json_t *record);
/* Judges a provisional format if the @record shall get @properties with which it is final. */
int disk_formats_check_properties(const struct image_limits *limits, const json_t *record,
                                  const json_t *properties, struct err *err);
/* The limits for an image that was stored before. */
struct image_limits disk_formats_lifted(const struct image_limits *limits);

#endif
