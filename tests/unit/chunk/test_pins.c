/* Pins: what they hold, over restarts and a lost index of the rest. */
#include "chunk/index.h"
#include "one_host.h"

static struct chunk_pin pin_of(const char *name, unsigned content)
{
    struct chunk_pin pin = {.manifest = content_id(content), .asked_us = 1000 + content};
    snprintf(pin.name, sizeof pin.name, "%s", name);
    return pin;
}

static void change(chunk_pin_fn call, const struct chunk_pin *pins, size_t count)
{
    struct chunk_pin_change req = {0};
    unsigned before = chunk_pin_changes(e.chunks);
    req.pins = pins;
    req.pin_count = count;
    check_ok(wait_call(&e, call, &req));
    check(chunk_pin_changes(e.chunks) != before);
}

/* "name:reads name:reads" */
static const char *listed(void)
{
    static char text[512];
    struct chunk_pin *pins;
    size_t count;
    check_ok(chunk_pins(e.chunks, &pins, &count));
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        size_t at = strlen(text);
        snprintf(text + at, sizeof text - at, "%s%s:%llu", i > 0 ? " " : "", pins[i].name,
                 (unsigned long long)pins[i].reads);
    }
    free(pins);
    return text;
}

static struct chunk_pin first(void)
{
    struct chunk_pin *pins, pin;
    size_t count;
    check_ok(chunk_pins(e.chunks, &pins, &count));
    check(count > 0);
    pin = pins[0];
    free(pins);
    return pin;
}

struct heard {
    bool done;
    unsigned changes;
};

static void heard_cb(struct chunk_pin_change *req, int status)
{
    check_ok(status);
    *(struct heard *)req->arg = (struct heard){true, chunk_pin_changes(e.chunks)};
}

/* Whoever asked for it reads the list again only if it seems to have changed. */
static void a_change_counts_before_its_caller_hears_of_it(void **state)
{
    (void)state;
    static const chunk_pin_fn calls[] = {chunk_pin_add, chunk_pin_remove};
    struct chunk_pin pin = pin_of("a", 1);
    for (size_t i = 0; i < array_len(calls); i++) {
        struct heard heard = {false, 0};
        struct chunk_pin_change req = {
            .loop = &v.loop, .cb = heard_cb, .arg = &heard, .pins = &pin, .pin_count = 1};
        unsigned before = chunk_pin_changes(e.chunks);
        calls[i](e.chunks, &req);
        v.fast = true; /* the loop answers before the thread of the index goes on */
        virtual_until(&v, &heard.done);
        v.fast = false;
        check_int(heard.changes, before + 1);
    }
}

static void pins_are_listed_in_order_until_they_are_removed(void **state)
{
    (void)state;
    struct chunk_pin pins[3] = {pin_of("b", 1), pin_of("a", 2), pin_of("c", 1)};
    check_str(listed(), "");
    change(chunk_pin_add, pins, 3);
    check_str(listed(), "a:0 b:0 c:0");
    check(chunk_pin_exists(e.chunks, "b") && !chunk_pin_exists(e.chunks, "d"));
    change(chunk_pin_remove, pins, 2);
    change(chunk_pin_remove, pins, 2); /* again */
    check_str(listed(), "c:0");
    check_mem(first().manifest.bytes, content_id(1).bytes, 32);
}

static void asking_again_changes_nothing(void **state)
{
    (void)state;
    struct chunk_pin pin = pin_of("a", 1);
    change(chunk_pin_add, &pin, 1);
    chunk_pin_note(e.chunks, "a", CHUNK_PIN_READ);
    virtual_sleep(&v, 10);
    pin.asked_us = 99999;
    change(chunk_pin_add, &pin, 1);
    check_int(first().asked_us, 1001);
    check_str(listed(), "a:1");
    pin = pin_of("a", 2); /* other data: a new pin */
    change(chunk_pin_add, &pin, 1);
    check_int(first().asked_us, 1002);
    check_str(listed(), "a:0");
}

static void use_is_noted_for_pins_only(void **state)
{
    (void)state;
    struct chunk_pin pin = pin_of("a", 1);
    change(chunk_pin_add, &pin, 1);
    for (unsigned i = 0; i < 100; i++) {
        chunk_pin_note(e.chunks, "a", CHUNK_PIN_READ);
        chunk_pin_note(e.chunks, "nobody", CHUNK_PIN_READ);
        chunk_pin_note(e.chunks, "a name that is too long to be that of an image", CHUNK_PIN_READ);
        if (i % 7 == 0) {
            virtual_sleep(&v, 10);
        }
    }
    chunk_pin_note(e.chunks, "a", CHUNK_PIN_HERE);
    virtual_sleep(&v, 10);
    check_str(listed(), "a:100");
    int64_t here = first().here_us;
    check(here > 0 && first().read_us > 0);
    virtual_sleep(&v, 1000);
    chunk_pin_note(e.chunks, "a", CHUNK_PIN_HERE); /* it was before */
    virtual_sleep(&v, 10);
    check_int(first().here_us, here);
}

static void pins_survive_a_power_cut_and_a_rebuild(void **state)
{
    (void)state;
    struct chunk_pin pins[2] = {pin_of("a", 1), pin_of("b", 2)};
    change(chunk_pin_add, pins, 2);
    change(chunk_pin_remove, pins, 1);
    chunk_pin_note(e.chunks, "b", CHUNK_PIN_READ); /* under way at the end */
    env_close(&e);
    e.kv->ops = e.kv_real;
    kv_mem_crash(e.kv);
    e.kv->ops = &e.kv_ops;
    env_open(&e);
    check(strncmp(listed(), "b:", 2) == 0);
    struct kv_txn *txn;
    check_ok(kv_begin(e.kv, true, &txn));
    check_ok(kv_drop(e.kv, txn, 0)); /* so the rows are made anew from the files */
    check_ok(kv_commit(e.kv, txn));
    env_close(&e);
    env_open(&e);
    check(strncmp(listed(), "b:", 2) == 0);
}

/* Such a row holds nothing, and whoever asks for the pin once more gets it. */
static void a_damaged_row_is_written_anew(void **state)
{
    (void)state;
    struct chunk_pin pins[2] = {pin_of("a", 1), pin_of("b", 2)};
    struct kv_txn *txn;
    change(chunk_pin_add, pins, 2);
    check_ok(kv_begin(e.kv, true, &txn));
    check_ok(kv_put(e.kv, txn, DB_PIN, kv_val_of("a", 1), kv_val_of("bad", 3)));
    check_ok(kv_commit(e.kv, txn));
    chunk_pin_note(e.chunks, "a", CHUNK_PIN_READ); /* changes no damaged row */
    virtual_sleep(&v, 10000);
    change(chunk_pin_add, pins, 2);
    check_str(listed(), "a:0 b:0");
    check_mem(first().manifest.bytes, content_id(1).bytes, 32);
    check_int(first().asked_us, 1001);
}

/* Neither the list of the others nor the notes of their use suffer. */
static void a_damaged_row_hides_no_others(void **state)
{
    (void)state;
    struct chunk_pin pins[3] = {pin_of("a", 1), pin_of("b", 2), pin_of("c", 3)};
    struct kv_txn *txn;
    change(chunk_pin_add, pins, 3);
    check_ok(kv_begin(e.kv, true, &txn));
    check_ok(kv_put(e.kv, txn, DB_PIN, kv_val_of("b", 1), kv_val_of("bad", 3)));
    check_ok(kv_commit(e.kv, txn));
    for (unsigned i = 0; i < 3; i++) {
        chunk_pin_note(e.chunks, pins[i].name, CHUNK_PIN_READ);
    }
    virtual_sleep(&v, 1000);
    check_str(listed(), "a:1 c:1");
    check_ok(kv_begin(e.kv, true, &txn));
    check_ok(kv_put(e.kv, txn, DB_PIN, kv_val_of("b", 1), kv_val_of("bad", 3)));
    check_ok(kv_commit(e.kv, txn));
    unsigned before = chunk_pin_changes(e.chunks);
    check_str(listed(), "a:1 c:1"); /* met by the list alone */
    virtual_sleep(&v, 1000);
    check(chunk_pin_changes(e.chunks) != before);
    struct kv_val val;
    check_ok(kv_begin(e.kv, false, &txn));
    check_code(kv_get(e.kv, txn, DB_PIN, kv_val_of("b", 1), &val), TSR_ENOENT);
    kv_abort(e.kv, txn);
}

/* Also names as long as that of an image, and more than fit into one page of the list. */
static void any_number_of_pins_is_listed(void **state)
{
    (void)state;
    enum { PINS = 40 };
    struct chunk_pin pins[PINS], *got;
    size_t count;
    for (unsigned i = 0; i < PINS; i++) {
        char name[CHUNK_PIN_NAME + 1];
        snprintf(name, sizeof(name), "%0*u", CHUNK_PIN_NAME, i);
        pins[i] = pin_of(name, i);
    }
    change(chunk_pin_add, pins, PINS);
    check_ok(chunk_pins(e.chunks, &got, &count));
    check_int(count, PINS);
    for (unsigned i = 0; i < count; i++) {
        check_str(got[i].name, pins[i].name);
        check_int(got[i].asked_us, pins[i].asked_us);
        check_mem(got[i].manifest.bytes, pins[i].manifest.bytes, 32);
    }
    free(got);
}

/* Notes of one moment may be written in any order. */
static void the_last_use_counts(void **state)
{
    (void)state;
    struct chunk_pin pin = pin_of("a", 1);
    int64_t last_us = 0;
    change(chunk_pin_add, &pin, 1);
    for (unsigned i = 0; i < 5; i++) {
        v.now_ns += 1000000000;
        last_us = loop_wall_us(&v.loop);
        chunk_pin_note(e.chunks, "a", CHUNK_PIN_READ);
    }
    virtual_sleep(&v, 1000);
    check_int(first().read_us, last_us);
    check_int(first().reads, 5);
    check_int(first().here_us, 0);
}

TEST_MAIN(CASE(a_change_counts_before_its_caller_hears_of_it),
          CASE(pins_are_listed_in_order_until_they_are_removed), CASE(asking_again_changes_nothing),
          CASE(use_is_noted_for_pins_only), CASE(pins_survive_a_power_cut_and_a_rebuild),
          CASE(any_number_of_pins_is_listed), CASE(the_last_use_counts),
          CASE(a_damaged_row_is_written_anew), CASE(a_damaged_row_hides_no_others))
