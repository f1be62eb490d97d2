#include "cli/image/send.h"

#include <stdio.h>
#include <unistd.h>

#include "cli/image/earlier_image.h"
#include "cli/image/send_once.h"
#include "cli/image/send_pieces.h"
#include "cli/image/unfinished.h"
#include "cli/image/verified.h"
#include "tessera/base/str.h"
#include "tessera/model/image_status.h"

/* @empty: the id of an image that an earlier run has left without data, or NULL. */
static int upload(struct cli *cli, struct pieces *p, struct upload_run *run, const json_t *body,
                  struct source *s, const char *empty)
{
    enum pieces_found found =
        s->size > PIECES_FROM || s->disk != NULL ? pieces_find(p, body) : PIECES_NOT_TAKEN;
    if (found == PIECES_NO_ANSWER) {
        return CLI_UNAVAILABLE;
    }
    if (found == PIECES_NOT_TAKEN) {
        if (empty != NULL) {
            unfinished_discard(cli, empty);
        }
        return send_once(cli, p, body, s);
    }
    if (found == PIECES_NONE && empty != NULL) {
        p->joins = true;
        (void)str_copy(p->image, sizeof(p->image), empty);
    }
    return send_pieces(cli, p, run, body, found == PIECES_FOUND);
}

int send_image(struct cli *cli, const struct upload_options *o, struct source *s,
               const json_t *body, const json_t *fields, char id_out[CLI_IMAGE_ID])
{
    json_auto_t *earlier = NULL;
    int rv = o->marked ? unfinished_find(cli, o, fields, &earlier) : CLI_OK;
    if (rv != CLI_OK) {
        return rv;
    }
    if (image_status_in(earlier, IMAGE_ACTIVE)) {
        (void)str_copy(id_out, CLI_IMAGE_ID, json_str_or(earlier, "id", ""));
        return earlier_image_adopt(cli, o->run, s, earlier);
    }
    struct pieces p = {.conn = &cli->conn,
                       .file = s->view,
                       .path = s->path,
                       .size = s->size,
                       .stall = o->stall,
                       .limit = o->run->limit};
    struct piece_sums *brought = s->disk != NULL ? &s->disk->sums : &s->sums;
    p.exported = s->disk != NULL;
    p.verified = p.exported || s->sums.count > 0;
    p.sums = *brought;
    *brought = (struct piece_sums){0};
    rv = upload(cli, &p, o->run, body, s,
                image_status_in(earlier, IMAGE_QUEUED) ? json_str(earlier, "id") : NULL);
    (void)str_copy(id_out, CLI_IMAGE_ID, p.image);
    o->run->limit = p.limit;
    pieces_free(&p);
    return rv;
}

bool send_choose_wait(struct stall *stall, const char *minutes)
{
    enum { MINUTE_MS = 60 * 1000, DAY_MINUTES = 24 * 60, SCRIPTS_WAIT_MINUTES = 5 };
    int64_t limit = isatty(STDERR_FILENO) == 1 ? DAY_MINUTES : -1;
    if (minutes != NULL && str_to_i64(minutes, 0, 7 * DAY_MINUTES, &limit) != 0) {
        (void)fprintf(stderr, "tessera: --wait takes minutes, from 0 to %d\n", 7 * DAY_MINUTES);
        return false;
    }
    if (limit < 0) {
        stall_begin(stall, (uint64_t)SCRIPTS_WAIT_MINUTES * MINUTE_MS, 0);
    } else {
        stall_begin(stall, (uint64_t)limit * MINUTE_MS, (uint64_t)limit * MINUTE_MS);
    }
    return true;
}
