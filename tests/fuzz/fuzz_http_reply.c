/* The head of a reply: the result does not depend on how the bytes are cut into pieces, and a head
 * that is accepted has a length and fields that a proxy can pass on. */
#include "hash.h"
#include "fuzz.h"
#include "http/head.h"

/* A digest of the head and its size, or 0 if there is none. */
static uint64_t run(const char *data, size_t size, size_t step)
{
    struct http_parse *p = http_parse_new_reply();
    enum http_event event = HTTP_EV_MORE;
    uint64_t hash = 0;
    size_t at = 0;
    while (at < size && event == HTTP_EV_MORE) {
        const char *body = NULL;
        size_t used = 0, body_size = 0;
        event = http_parse_step(p, data + at, size - at < step ? size - at : step, &used, &body,
                                &body_size);
        at += used;
    }
    if (event == HTTP_EV_HEAD) {
        struct http_head head;
        http_parse_take_head(p, &head);
        fuzz_check(at < size && data[at] == '\n');
        fuzz_check(head.status == 100 || (head.status >= 200 && head.status <= 999));
        fuzz_check(head.content_length >= 0);
        hash = HASH_START;
        hash_number(&hash, at);
        for (size_t i = 0; i < head.field_count; i++) {
            const char *name = head.text + head.fields[i].name;
            fuzz_check(name[0] != 0 && strpbrk(name, " \t\r\n:") == NULL);
            hash_text(&hash, name);
            hash_text(&hash, head.text + head.fields[i].value);
        }
        http_head_free(&head);
    }
    http_parse_free(p);
    return hash;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    fuzz_check(run((const char *)data, size, size) == run((const char *)data, size, 1 + size % 7));
    return 0;
}
