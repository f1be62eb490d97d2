#include "replica/map_load.h"

#include <stdlib.h>

#include "replica/loan.h"
#include "tessera/base/assert.h"

struct map_load {
    struct stored_image *image;
    struct map_head head;
    struct loan *loan;
    struct timer timer;
    map_load_cb cb;
    void *arg;
};

void map_load_cancel(struct map_load *load)
{
    timer_stop(&load->timer);
    loan_end(load->loan);
    image_map_head_free(&load->head);
    free(load);
}

static void finish(struct map_load *load, int status, struct image_map *map)
{
    map_load_cb cb = load->cb;
    void *arg = load->arg;
    map_load_cancel(load);
    cb(arg, status, status == 0 ? map : NULL);
}

static void lent(void *arg, int status, const void *chunk);

/* The head says which bytes are right, so nothing later would notice that it has rotted. */
static void borrow(struct map_load *load)
{
    loan_end(load->loan);
    load->loan = loan_start(load->image, load->head.next, LOAN_HASHED, lent, load);
    if (load->loan == NULL) {
        finish(load, TSR_ENOMEM, NULL);
    }
}

static void lent(void *arg, int status, const void *chunk)
{
    struct map_load *load = arg;
    struct image_map map = {0};
    if (status == 0) {
        status = image_map_head_add(&load->head, load->image->manifest, chunk, &map);
    }
    if (status == TSR_EAGAIN) {
        borrow(load);
    } else {
        finish(load, status, &map);
    }
}

static void begin(struct timer *timer)
{
    struct map_load *load = container_of(timer, struct map_load, timer);
    int rv = image_map_head_begin(&load->head, load->image->manifest);
    if (rv == 0) {
        borrow(load);
    } else {
        finish(load, rv, NULL);
    }
}

struct map_load *map_load_start(struct stored_image *image, map_load_cb cb, void *arg)
{
    struct map_load *load = malloc(sizeof(*load));
    if (load != NULL) {
        *load = (struct map_load){.image = image, .cb = cb, .arg = arg};
        timer_init(&load->timer, image->ctx->loop, begin);
        timer_start(&load->timer, 0);
    }
    return load;
}
