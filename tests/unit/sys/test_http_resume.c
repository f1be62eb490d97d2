/* Seeded downloads from a server that breaks off, shortens its parts, ignores ranges and replaces
 * its file. A body that counts as whole must be exactly the first file. */
#include <stdlib.h>

#include "tessera/sys/http_resume.h"
#include "test.h"

enum { SIZE = 40, CALLS = 200 };

struct server {
    unsigned seed;
    char file[SIZE + 1];
    int size, version;
    bool replaces;
};

static int pick(struct server *s, int count)
{
    return rand_r(&s->seed) % count;
}

/* The new file differs in one byte, and sometimes in its length. */
static void replace(struct server *s)
{
    s->file[pick(s, SIZE - 1)]++;
    s->size = SIZE - 1 + pick(s, 3);
    s->version++;
}

/* Writes the head of a reply with the bytes from *from to *to. */
static void answer(struct server *s, struct http_client_reply *reply, int *from, int *to)
{
    struct buf *head = &reply->headers;
    bool chunked = pick(s, 3) == 0;
    buf_printf(head, "Accept-Ranges: bytes\r\nETag: \"%d\"\r\n", s->version);
    *from = pick(s, 4) == 0 ? 0 : *from;
    *to = s->size;
    reply->status = *from == 0 ? 200 : *from >= s->size ? 416 : 206;
    if (reply->status == 416) {
        buf_printf(head, "Content-Range: bytes */%d\r\n", s->size);
        *to = *from;
    } else if (reply->status == 206) {
        *to = *from + 1 + pick(s, s->size - *from);
        buf_printf(head, "Content-Range: bytes %d-%d/", *from, *to - 1);
        buf_printf(head, pick(s, 2) ? "%d\r\n" : "*\r\n", s->size);
    }
    buf_printf(head, chunked ? "Transfer-Encoding: chunked\r\n" : "Content-Length: %d\r\n",
               *to - *from);
}

static int call(struct server *s, struct http_resume *r, struct buf *kept)
{
    const char *headers[HTTP_RESUME_HEADERS];
    struct http_client_reply reply = {0};
    int at = 0, to;
    if (http_resume_ask(r, headers) > 0) {
        at = (int)strtol(headers[0] + strlen("Range: bytes="), NULL, 10);
    }
    answer(s, &reply, &at, &to);
    int rv = http_resume_head(r, &reply, NULL), broke = 0;
    while (rv == 0 && broke == 0 && at < to) {
        size_t size = 1 + (size_t)pick(s, to - at), skip = 0;
        rv = http_resume_body(r, s->file + at, size, &skip, NULL);
        if (rv == 0) {
            check_ok(buf_append(kept, s->file + at + skip, size - skip));
        }
        at += (int)size;
        broke = pick(s, 2) ? TSR_EEOF : 0;
    }
    http_resume_end(r, rv != 0 ? rv : broke);
    http_client_reply_free(&reply);
    return rv;
}

static void a_whole_body_is_exactly_the_first_file(void **state)
{
    static const char first[SIZE + 1] = "abcdefghijklmnopqrstuvwxyz0123456789ABCD";
    unsigned refused = 0;
    (void)state;
    for (unsigned seed = 1; seed <= 5000; seed++) {
        struct server s = {.seed = seed, .size = SIZE, .replaces = seed % 2 == 0};
        struct http_resume r;
        struct buf kept = {0};
        int rv = 0;
        memcpy(s.file, first, sizeof(first));
        http_resume_init(&r, -1, false);
        for (int n = 0; n < CALLS && rv == 0 && !r.whole; n++) {
            rv = call(&s, &r, &kept);
            if (s.replaces && pick(&s, 3) == 0) {
                replace(&s);
            }
        }
        check(rv == 0 ? r.whole && kept.size == SIZE : s.version > 0);
        check_mem(kept.data, first, kept.size);
        refused += rv != 0;
        buf_free(&kept);
    }
    check(refused > 500);
}

TEST_MAIN(cmocka_unit_test(a_whole_body_is_exactly_the_first_file))
