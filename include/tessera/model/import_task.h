/* What the task of a running import says about handing that import to another process (ADR 0006).
 * The leader and a restarted host both decide by this.
 *
 * Each handover raises the import's epoch. A runner that stops in order first adds its epoch to the
 * task's list `stops`. Every other epoch that has ended was a crash. @task may be NULL. Pure. */
#ifndef TESSERA_MODEL_IMPORT_TASK_H
#define TESSERA_MODEL_IMPORT_TASK_H

#include "tessera/base/json.h"

/* The locations of this cluster's own images begin so. The import of one is a copy. */
#define IMPORT_TASK_OWN_SCHEME "tessera://"

/* The property in which the hosts record which disk of which archive an import has, because its
 * task expires. The value is a JSON object, which docs/imports.md describes. No client can write a
 * name with this prefix. Nova, Cinder, copies and mirrors leave it out of the images that they
 * make, and Terraform ignores it. */
#define IMPORT_RECORD "os_glance_import_archive"

/* The id of the image that the task says it copies, or NULL. An administrator can give a task any
 * input, so this does not prove that anybody may download that image. */
const char *import_task_original(const json_t *task);
/* The same for the `method` of a request for an import. */
const char *import_task_original_of(const json_t *method);

/* Some imports depend on what only the process that took the request knows. Returns why such a one
 * ends with that process, or NULL. */
const char *import_task_why_bound(const json_t *task);
/* The runner with @epoch is gone. Returns why the import must fail, or NULL: it starts again. */
const char *import_task_why_ended(const json_t *task, int64_t epoch);

bool import_task_has_stop(const json_t *task, int64_t epoch);
void import_task_add_stop(json_t *task, int64_t epoch);

#endif
