/* No record says which hosts have the pieces of an unfinished upload. So the host lists its own, a
 * page at a time, and guard_check.c asks all other hosts for each. */
#include <string.h>

#include "cluster/health.h"
#include "cluster/holdings.h"
#include "cluster/placement/guard_check.h"
#include "tessera/base/str.h"

static void page_listed(struct cluster *c, void *arg, int status, json_t *result)
{
    struct guard_check *k = arg;
    struct guard_pieces *p = &k->pieces;
    const json_t *page = json_arr(status == 0 ? result : NULL, "pieces");
    const char *upload = json_str_or(result, "upload", "");
    int64_t next = json_int(result, "next", 0);
    int order = strcmp(upload, p->upload);
    (void)c;
    for (size_t i = 0; i < json_array_size(page) && i < GUARD_PAGE; i++) {
        struct guard_image piece = {.unrecorded = true, .piece = true, .unasked = k->usable};
        const char *manifest = json_string_value(json_array_get(page, i));
        (void)str_copy(piece.id, sizeof(piece.id), json_str_or(result, "image", ""));
        (void)str_copy(piece.manifest, sizeof(piece.manifest), manifest != NULL ? manifest : "");
        guard_page_add(k, &piece);
    }
    if (page != NULL && strlen(upload) == UUID_TEXT &&
        (order > 0 || (order == 0 && next > p->from))) {
        (void)str_copy(p->upload, sizeof(p->upload), upload);
        p->from = next;
    } else {
        *p = (struct guard_pieces){.subject = p->subject + 1};
    }
    guard_check_answered(k);
}

int guard_pieces_step(struct guard_check *k)
{
    struct guard_pieces *p = &k->pieces;
    for (; p->subject < k->subjects.count; p->subject++) {
        uint64_t host = k->subjects.ids[p->subject];
        if (guard_host_index(k->hosts, k->host_count, host) < 0 || !health_fresh(k->c, host)) {
            continue;
        }
        k->open++;
        holdings_ask(k->c, host, "replica.check",
                     json_pack("{s:o,s:b,s:s,s:I}", "manifest", json_sprintf("%064d", 0), "quick",
                               true, "upload", p->upload, "from", (json_int_t)p->from),
                     GUARD_QUICK_MS, page_listed, k);
        return TSR_EAGAIN;
    }
    return 0;
}
