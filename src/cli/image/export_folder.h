/* Writes the directory of an export. Both functions print the reason for a failure, and return an
 * exit code. */
#ifndef CLI_IMAGE_EXPORT_FOLDER_H
#define CLI_IMAGE_EXPORT_FOLDER_H

#include "cli/cli.h"

/* Creates @dir, or accepts an empty one, and calls @fill. */
int export_folder_fill(const char *dir, int (*fill)(void *arg, const char *dir), void *arg);
int export_folder_write_record(const char *dir, json_t *image);

#endif
