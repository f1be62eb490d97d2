/* The state of an image on which a decision about it rests, and how a request names that state.
 *
 * The header IMAGE_EXPECT_HEADER has a JSON object of fields and properties as the Image API shows
 * them. Null stands for one that is absent, and the order of tags does not count. The member
 * IMAGE_EXPECT_ALL has the digest of all facts, which would not fit into a header. Thread: any. */
#ifndef TESSERA_MODEL_IMAGE_FACTS_H
#define TESSERA_MODEL_IMAGE_FACTS_H

#include "tessera/base/json.h"

#define IMAGE_EXPECT_HEADER "X-Tessera-Expect"
#define IMAGE_EXPECT_ALL "*"
/* The reply to such a request has this header if every host of the cluster checks conditions. */
#define IMAGE_EXPECT_CHECKED_HEADER "X-Tessera-Expect-Checked"

/* The status, the size, the history and all that users can set. @image is as the Image API shows
 * it. These two return a new reference. */
json_t *image_facts_of(const json_t *image);
/* The condition that all facts of @image still hold. */
json_t *image_facts_condition(const json_t *image);
/* The first member of @condition that does not hold for @image, or NULL. */
const char *image_facts_unmet(json_t *condition, const json_t *image);

#endif
