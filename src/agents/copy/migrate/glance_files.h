/* Finds what means something else to Tessera in Glance's policy and protected properties. */
#ifndef AGENTS_COPY_MIGRATE_GLANCE_FILES_H
#define AGENTS_COPY_MIGRATE_GLANCE_FILES_H

#include "tessera/base/json.h"

/* Reads the files that @settings names. Adds a sentence to @changes for each line that the operator
 * must change, one to @rights for each rule that reaches other projects' images, and one to
 * @unchecked for each file that cannot be read. */
void glance_files_check(const json_t *settings, json_t *changes, json_t *rights, json_t *unchecked);

#endif
