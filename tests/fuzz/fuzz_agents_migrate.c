/* The texts that a migration reads: an origin, a fingerprint, and the head of a busy reply. */
#include "agents/copy/migrate/origin.h"
#include "fuzz.h"
#include "tessera/client/retry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = fuzz_text((struct fuzz_in){data, size});
    char origin[ORIGIN_TEXT];
    struct site site = {0};
    struct site_pins pins = {0};
    struct http_client_reply reply = {.status = 503};
    if (origin_servers(text, &site) && size < ORIGIN_TEXT / 2) {
        origin_format(&site, "s/r", origin);
        fuzz_check(origin_match(text, origin, "s/r") == ORIGIN_SAME);
    }
    fuzz_check(!site_pins_add(&pins, text) || size >= 64);
    fuzz_check(buf_append_str(&reply.headers, text) == 0);
    struct retry retry = retry_begin(RETRY_BUSY);
    int64_t ms = retry_next_ms(&retry, reply.status, &reply);
    fuzz_check(ms == -1 || (ms > 0 && ms <= 300000));
    http_client_reply_free(&reply);
    free(text);
    return 0;
}
