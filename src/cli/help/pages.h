/* The pages of the manual, which are installed with the command so that an operator can read on a
 * host what a remedy refers to. */
#ifndef CLI_HELP_PAGES_H
#define CLI_HELP_PAGES_H

#include <stdbool.h>

/* Whether @word names a page, as "docs/disks.md" and "disks.md#compression" do. */
bool pages_is_name(const char *word);
/* Prints that page, and returns the command's exit code. */
int pages_print(const char *name);

#endif
