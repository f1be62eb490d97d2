/* The question before `mirror --adopt` takes a promotion back. */
#ifndef CLI_MIRROR_TAKE_BACK_H
#define CLI_MIRROR_TAKE_BACK_H

#include "agents/copy/mirror/mirror.h"

/* Call it after the survey. The run then leaves out each image that the yes does not cover. Without
 * a yes it fails, and sets mi->declined. */
int take_back_confirm(struct mirror *mi, struct worker *w, struct err *err);

#endif
