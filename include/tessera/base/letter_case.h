/* Comparing text that people have typed, whatever the locale of the process. Thread: any. */
#ifndef TESSERA_BASE_LETTER_CASE_H
#define TESSERA_BASE_LETTER_CASE_H

#include <stdbool.h>

/* Whether @part occurs in @text, in any letter case. If either is not UTF-8, or the system has no
 * locale C.UTF-8, only the letters of ASCII have two cases. */
bool letter_case_contains(const char *text, const char *part);

#endif
