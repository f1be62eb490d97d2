/* Replies to the calls of one download. Input: replies, each with a byte for its status, a byte for
 * the size of its body, and its headers up to a "|". */
#include <string.h>

#include "fuzz.h"
#include "tessera/sys/http_resume.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const int statuses[] = {200, 206, 416, 503};
    static const char body[256];
    struct fuzz_in in = {data, size};
    struct http_resume r;
    int rv = 0;
    http_resume_init(&r, -1, false);
    while (in.size > 0 && rv == 0 && !r.whole) {
        const char *headers[HTTP_RESUME_HEADERS];
        struct http_client_reply reply = {.status = statuses[fuzz_u8(&in) % 4]};
        size_t length = fuzz_u8(&in), skip = 0;
        int64_t before = r.got, total = r.total;
        for (char c; in.size > 0 && (c = (char)fuzz_u8(&in)) != '|';) {
            fuzz_check(buf_append(&reply.headers, &c, 1) == 0);
        }
        size_t count = http_resume_ask(&r, headers);
        fuzz_check(count == 0 || strpbrk(headers[count - 1], "\r\n") == NULL);
        rv = http_resume_head(&r, &reply, NULL);
        if (rv == 0 && reply.status < 300) {
            rv = http_resume_body(&r, body, length, &skip, NULL);
            fuzz_check(rv != 0 || (skip <= length && r.got == before + (int64_t)(length - skip)));
        }
        http_resume_end(&r, rv);
        fuzz_check(total < 0 || r.total == total);
        fuzz_check(r.total < 0 || r.got <= r.total);
        http_client_reply_free(&reply);
    }
    return 0;
}
