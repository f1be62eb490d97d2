/* Input: data for a stream, pauses, and admissions and answers of any kind, in any order.
 *
 * A line has one call at a time, no piece leaves before the one before it is admitted, and the seal
 * comes only when all data is stored. The sender ends once, and returns what it has borrowed. */
#include "../unit/chunk/virtual.h"

#include "fuzz.h"
#include "tessera/sender.h"

enum { PIECE = 4096, STEPS_MAX = 400, RENEW_MS = 100 };
enum step { APPEND, END_DATA, ADMIT, STORE, ANSWER, PAUSE, STEP_KINDS };

static struct virtual v;
static struct owner {
    struct sender *sender;
    struct sender_call calls[SENDER_LINES];
    bool busy[SENDER_LINES], data_ended, is_over, sealed;
    size_t given, stored;
    unsigned admitted, borrowed;
} o;

static void carry(void *arg, const struct sender_call *call)
{
    (void)arg;
    fuzz_check(!o.is_over && !o.busy[call->line]);
    fuzz_check(call->kind != SENDER_PIECE || call->number <= o.admitted);
    fuzz_check(call->kind != SENDER_SEAL || (o.data_ended && o.stored == o.given));
    o.sealed = o.sealed || call->kind == SENDER_SEAL;
    o.calls[call->line] = *call;
    o.busy[call->line] = true;
}

static const struct link_meter *no_link(void *arg)
{
    (void)arg;
    return NULL;
}

static void on_moved(void *arg)
{
    (void)arg;
    fuzz_check(!o.is_over && o.borrowed < SENDER_PIECES);
}

static void on_ended(void *arg, enum sender_outcome outcome)
{
    (void)arg;
    fuzz_check(!o.is_over && (outcome != SENDER_ACTIVE || o.sealed));
    fuzz_check(outcome != SENDER_EMPTY || o.given == 0);
    o.is_over = true;
}

static void answer(unsigned line, enum step step, struct fuzz_in *in)
{
    static const int statuses[] = {0, 200, 202, 204, 400, 409, 413, 429, 503};
    const struct sender_call *call = &o.calls[line];
    bool is_piece = call->kind == SENDER_PIECE;
    o.admitted += is_piece && step != ANSWER && call->number == o.admitted;
    if (step == ADMIT) {
        if (is_piece) {
            sender_admitted(o.sender, line);
        }
        return;
    }
    char hex[65] = "";
    memset(hex, 'a', step == STORE ? 64 : fuzz_u8(in) % 64);
    json_auto_t *body = json_pack("{s:s, s:s, s:i}", "sha256", hex, "state",
                                  step == STORE ? "complete" : "checking", "bytes_checked", 0);
    int good = is_piece ? 200 : 202;
    o.stored += is_piece && step == STORE ? call->plain_size : 0;
    o.busy[line] = false;
    sender_answered(o.sender, line,
                    step == STORE ? good : statuses[fuzz_u8(in) % array_len(statuses)], body);
}

static void take_step(struct fuzz_in *in)
{
    static uint8_t data[PIECE - 1];
    uint8_t choice = fuzz_u8(in);
    enum step step = choice % STEP_KINDS;
    unsigned line = choice / STEP_KINDS % SENDER_LINES;
    if (step == PAUSE) {
        virtual_sleep(&v, fuzz_u8(in));
    } else if (step > END_DATA && o.busy[line]) {
        answer(line, step, in);
    } else if (step <= END_DATA && !o.data_ended && !sender_is_full(o.sender)) {
        size_t size = step == APPEND ? sizeof(data) - fuzz_u8(in) * 16U : 0;
        memset(data, (int)line, size);
        o.given += size;
        o.data_ended = size == 0;
        sender_append(o.sender, data, size);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    json_auto_t *begun = json_pack("{s:i, s:b}", "piece_bytes", PIECE, "accepts_records", true);
    virtual_init(&v, fuzz_u8(&in));
    o = (struct owner){0};
    o.sender = sender_new(&(struct sender_options){.loop = &v.loop,
                                                   .encoder_pool = &v.pools[0].base,
                                                   .borrowed = &o.borrowed,
                                                   .renew_ms = RENEW_MS,
                                                   .attended = size % 2 == 0,
                                                   .check_wait_ms = RENEW_MS,
                                                   .call = carry,
                                                   .link = no_link,
                                                   .moved = on_moved,
                                                   .ended = on_ended},
                          begun);
    for (unsigned n = 0; n < STEPS_MAX && in.size > 0; n++) {
        take_step(&in);
    }
    sender_free(&o.sender);
    virtual_sleep(&v, RENEW_MS);
    fuzz_check(o.borrowed == 0 && timer_heap_first(&v.timers) == NULL);
    timer_heap_free(&v.timers);
    return 0;
}
