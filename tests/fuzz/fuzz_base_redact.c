/* Hiding passwords. Input: a text, which is also used as the password of a URL. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"
#include "tessera/base/redact.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char out[64], *url = NULL, *text = calloc(1, size + 1);
    fuzz_check(text != NULL);
    memcpy(text, size > 0 ? (const char *)data : "", size);
    fuzz_check(asprintf(&url, "http://ci:%s@host/x", text) > 0);
    const char *query = strchr(text, '?');
    bool doubtful = query != NULL && strchr(query, '=') != NULL;
    fuzz_check(strcmp(redact_url(url, out, sizeof(out)),
                      doubtful ? "http://***" : "http://***@host/x") == 0);
    (void)redact_url(text, out, sizeof(out));
    size_t length = strlen(text);
    bool changed = redact_text(text);
    fuzz_check(changed ? strlen(text) <= length : length == 0 || memcmp(text, data, length) == 0);
    free(url);
    free(text);
    return 0;
}
