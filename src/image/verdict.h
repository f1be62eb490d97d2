/* Marks an image with the verdict on its data (inspect.h): the properties IMAGE_DATA_IS and
 * IMAGE_MISSING_BYTES. They are set, or removed from a copied record, in the same step in which the
 * image becomes active. Private to image/. */
#ifndef IMAGE_VERDICT_H
#define IMAGE_VERDICT_H

#include "tessera/image/examine.h"
#include "tessera/inspect.h"

/* Whether @image (a record) has one of the marks. */
bool verdict_marked(const json_t *image);
/* Takes @command, which activates the image after @inspect (may be NULL) has finished, and returns
 * the command to send instead. @marked: what verdict_marked said of the record. @props: further
 * properties to set, which it takes; may be NULL. NULL: out of memory. */
json_t *verdict_command(json_t *command, const struct inspect *inspect, bool marked, json_t *props);
/* Call it once @id is active. */
void verdict_log(const char *id, const struct inspect *inspect);

#endif
