/* The cluster's own origins: a URL adds at most one source to a Content-Security-Policy, and cannot
 * end the directive. Only that origin is known. Input: a URL, and an Origin on the next line. */
#include "api/ui/sites.h"
#include "fuzz.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    char_auto_t *url = fuzz_text(fuzz_until(&in, '\n'));
    char_auto_t *origin = fuzz_text(in);
    struct api_options options = {.public_endpoint = url};
    struct api_req r = {.o = &options};
    buf_auto_t policy = {0};
    api_sites_text(&r, &policy);
    bool known = api_site_known(&r, origin);
    if (policy.size == 0) {
        fuzz_check(!known);
        return 0;
    }
    const char *source = policy.data + 1;
    fuzz_check(str_starts(policy.data, " http://") || str_starts(policy.data, " https://"));
    fuzz_check(strpbrk(source, " \t\r\n;,'\"") == NULL);
    const char *wildcard = strchr(source, '*');
    if (wildcard != NULL) { /* it stands for an IPv6 address, and never for a domain's hosts */
        fuzz_check(strstr(url, "://[") != NULL);
        fuzz_check(wildcard[1] == '\0' || wildcard[1] == ':');
    } else {
        fuzz_check(api_site_known(&r, source));
        fuzz_check(known == (strcmp(origin, source) == 0));
    }
    return 0;
}
