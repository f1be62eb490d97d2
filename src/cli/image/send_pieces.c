#include "cli/image/send_pieces.h"

#include <stdio.h>

#include "cli/image/send.h"
#include "tessera/client/interrupt.h"

enum { IMAGES_MAX = 3 }; /* how many a run begins, if other clients write to them */

/* A new image and its upload: both, or neither. */
static int begin_pieces(struct cli *cli, struct pieces *p, const json_t *body)
{
    /* This takes long, so there is no image yet. */
    int rv = cli_exit_code(pieces_hash(p, PIECES_USUAL, p->offered_chunk_bytes));
    if (rv != CLI_OK) {
        return rv;
    }
    interrupt_catch();
    rv = upload_run_create(cli, body, p->image, sizeof(p->image));
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_exit_code(pieces_begin(p, body));
    interrupt_say("\n" SEND_GOES_ON);
    if (interrupt_came()) {
        (void)fputs(SEND_INTERRUPTED, stderr);
        rv = CLI_FAILED;
    }
    if (rv != CLI_OK) {
        cli_discard_image(cli, p->image);
    }
    return rv;
}

/* The data that has arrived stays for a day, unless it is useless. @known: its upload was found. */
static int upload_pieces(struct cli *cli, struct pieces *p, struct upload_run *run,
                         const json_t *body, bool known)
{
    bool useless = false;
    interrupt_say("\n" SEND_GOES_ON);
    run->inherited = run->continuable = known || p->joins;
    if (run->inherited && !cli->quiet) {
        (void)fprintf(stderr, "tessera: resuming the upload of image %s\n", p->image);
    }
    if (!known) {
        int rv = p->joins ? cli_exit_code(pieces_begin(p, body)) : begin_pieces(cli, p, body);
        if (rv != CLI_OK) {
            return rv;
        }
    }
    int rv = cli_exit_code(pieces_send(p, &useless));
    if (useless) {
        cli_discard_image(cli, p->image);
    }
    run->continuable = !useless && !p->changed;
    return rv;
}

int send_pieces(struct cli *cli, struct pieces *p, struct upload_run *run, const json_t *body,
                bool known)
{
    int rv = upload_pieces(cli, p, run, body, known);
    for (unsigned n = 1; rv != CLI_OK && p->foreign && n < IMAGES_MAX; n++) {
        (void)fprintf(stderr, "tessera: starting again with a new image\n");
        p->foreign = p->joins = false;
        rv = upload_pieces(cli, p, run, body, false);
    }
    return rv;
}
