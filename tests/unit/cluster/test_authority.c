/* The replacement of the authority, with real certificates: whatever hosts miss or forget, any two
 * that run accept each other at every moment. */
#include <stdlib.h>

#include "heap.h"
#include "test.h"
#include "tessera/cluster/authority.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_about.h"

enum { HOSTS = 4, LOG_MAX = 400, STEPS = 90, SEEDS = 8 };

static const uint8_t cluster_key[32] = {3, 1, 4};

struct machine {
    bool runs;
    size_t at;                     /* the version of the record that it has applied */
    char *key, *cert, *trusted;    /* on its disk */
    char *shown, *accepts, *known; /* in use while it runs */
    bool full;                     /* its disk stores nothing */
    bool told;                     /* the cluster knows what is on its disk */
};

static struct world {
    json_t *log[LOG_MAX]; /* all versions of the record */
    size_t count;
    json_t *records; /* of the hosts, as the leader sees them */
    struct machine hosts[HOSTS];
    uint64_t random;
} w;

static unsigned dice(unsigned sides)
{
    w.random = w.random * 6364136223846793005ull + 1442695040888963407ull;
    return (unsigned)(w.random >> 33) % sides;
}

static json_t *newest(void)
{
    return w.log[w.count - 1];
}

static bool followed(const json_t *record, const json_t *json)
{
    struct host host = host_decode(json);
    return authority_followed(record, &host);
}

static json_t *advanced(void)
{
    hosts_auto_t *hosts = hosts_decode(w.records);
    return authority_advance(newest(), hosts);
}

static void append(json_t *record)
{
    check(w.count < LOG_MAX);
    check_int(json_int(record, "version", 0), w.count); /* hosts look for a new one */
    w.log[w.count++] = record;
}

static json_t *record_of(size_t host)
{
    return json_array_get(w.records, host);
}

static void put(char **slot, const char *text)
{
    char *copy = strdup(text);
    free(*slot);
    *slot = copy;
}

static char *new_cert(const struct authority *a, const char *key, size_t host)
{
    char name[32], *csr = NULL, *cert = NULL;
    struct err err = {0};
    snprintf(name, sizeof(name), "host-%zu", host);
    check_ok(cert_request_new(key, name, &csr));
    check_ok(cert_sign(csr, name, NULL, 0, 30, a->cert, a->key, &cert, &err));
    free(csr);
    return cert;
}

/* What a host does with the version that it has applied (daemon/certs/certificate.c). */
static void take(size_t i)
{
    struct machine *h = &w.hosts[i];
    struct authority a;
    check_ok(authority_open(w.log[h->at], cluster_key, &a));
    if (!h->full) {
        if (h->cert == NULL || !cert_issued_by(h->cert, a.cert)) {
            free(h->key);
            free(h->cert);
            check_ok(cert_key_new(&h->key));
            h->cert = new_cert(&a, h->key, i);
            h->told = false;
        }
        if (h->trusted == NULL || strcmp(h->trusted, a.trusted) != 0) {
            put(&h->trusted, a.trusted);
            h->told = false;
        }
    }
    put(&h->accepts, h->trusted);
    put(&h->known, a.known);
    free(h->shown);
    check(asprintf(&h->shown, "%s%s", h->cert, a.link) > 0);
    authority_free(&a);
}

static void tell(size_t i)
{
    static const char begin[] = "-----BEGIN";
    struct machine *h = &w.hosts[i];
    json_t *prints = json_array();
    for (const char *p = h->trusted; (p = strstr(p, begin)) != NULL; p += sizeof(begin)) {
        json_t *about = cert_about(p);
        json_array_append(prints, json_object_get(about, "fingerprint"));
        json_decref(about);
    }
    json_object_set_new(record_of(i), "certificates",
                        json_pack("{s:s,s:o}", "host", h->cert, "trusted", prints));
    h->told = true;
}

/* Host @one may have changed, and no other. */
static void all_accept(size_t one, uint64_t seed, unsigned step)
{
    for (size_t i = 0; i < HOSTS; i++) {
        for (size_t k = 0; k < HOSTS; k++) {
            const struct machine *a = &w.hosts[i], *b = &w.hosts[k];
            if (i != k && (i == one || k == one) && a->runs && b->runs &&
                !cert_accepted(a->shown, b->accepts, b->known)) {
                fail_msg(
                    "seed %llu, step %u: host %zu (version %zu) refuses host %zu (version %zu) "
                    "of %zu",
                    (unsigned long long)seed, step, k, b->at, i, a->at, w.count - 1);
            }
        }
    }
}

/* --- what can happen ------------------------------------------------------------------------ */

static bool everybody(bool (*good)(const json_t *record, const json_t *host))
{
    for (size_t i = 0; i < HOSTS; i++) {
        bool down = strcmp(json_str_or(record_of(i), "state", ""), "down") == 0;
        if (!down && !good(newest(), record_of(i))) {
            return false;
        }
    }
    return true;
}

/* An operator asks for what comes next. The conditions are those of certificates/rotation.c. */
static void operates(void)
{
    json_t *next = NULL;
    if (authority_step(newest()) == AUTHORITY_STEADY && json_obj(newest(), "away") == NULL) {
        check_ok(authority_begin(newest(), cluster_key, 1, &next));
        append(next);
    } else if (authority_step(newest()) == AUTHORITY_TRUST && dice(4) == 0) {
        append(authority_cancel(newest()));
    } else if (authority_step(newest()) == AUTHORITY_TRUST && everybody(followed)) {
        append(authority_issue(newest(), 2));
    }
}

static void leads(void)
{
    json_t *next = advanced();
    if (next != NULL) {
        append(next);
    }
}

/* A host applies the next change, starts, or dies. It may be cut off, so its record may be wrong.
 */
static void lives(size_t i)
{
    struct machine *h = &w.hosts[i];
    unsigned what = dice(12);
    if (what == 0) {
        h->runs = !h->runs;
        if (h->runs) {
            take(i);
        }
    } else if (what == 1) {
        h->full = !h->full;
    } else if (what == 2) {
        json_set_str(record_of(i), "state", dice(2) == 0 ? "down" : "up");
    } else if (what == 3) {
        json_set_str(record_of(i), "state", h->runs ? "up" : "down");
    } else if (h->runs && h->at + 1 < w.count && what < 9) {
        h->at++;
        take(i);
    } else if (h->runs && !h->told) {
        tell(i);
    }
}

/* Everything works again, so the change comes to its end. */
static void calms_down(uint64_t seed)
{
    for (unsigned round = 0; round < 12; round++) {
        for (size_t i = 0; i < HOSTS; i++) {
            struct machine *h = &w.hosts[i];
            h->runs = true;
            h->full = false;
            take(i);
            while (h->at + 1 < w.count) {
                h->at++;
                take(i);
                all_accept(i, seed, STEPS + round);
            }
            tell(i);
            json_set_str(record_of(i), "state", "up");
        }
        if (authority_step(newest()) == AUTHORITY_TRUST) {
            check(everybody(followed));
            append(authority_issue(newest(), 3));
        }
        leads();
    }
    check_int(authority_step(newest()), AUTHORITY_STEADY);
    check(json_obj(newest(), "away") == NULL && json_str(newest(), "link") == NULL);
    for (size_t i = 0; i < HOSTS; i++) {
        check_str(w.hosts[i].accepts, json_str(newest(), "cert"));
        check(cert_issued_by(w.hosts[i].cert, json_str(newest(), "cert")));
    }
}

static void world_open(uint64_t seed)
{
    char *cert, *key;
    json_t *first;
    memset(&w, 0, sizeof(w));
    w.random = seed;
    w.records = json_array();
    check_ok(cert_authority_new("Tessera cluster 1", 10, &cert, &key));
    check_ok(authority_record(cluster_key, cert, key, &first));
    append(first);
    free(cert);
    free(key);
    for (size_t i = 0; i < HOSTS; i++) {
        json_array_append_new(w.records,
                              json_pack("{s:I,s:s}", "id", (json_int_t)i + 1, "state", "up"));
        w.hosts[i].runs = true;
        take(i);
        tell(i);
    }
}

static void world_close(void)
{
    for (size_t i = 0; i < w.count; i++) {
        json_decref(w.log[i]);
    }
    json_decref(w.records);
    for (size_t i = 0; i < HOSTS; i++) {
        struct machine *h = &w.hosts[i];
        free(h->key), free(h->cert), free(h->trusted);
        free(h->shown), free(h->accepts), free(h->known);
    }
}

static void any_two_hosts_accept_each_other(void **state)
{
    size_t changes = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed += test_stride()) {
        world_open(seed);
        for (unsigned step = 0; step < STEPS; step++) {
            unsigned what = dice(10), one = dice(HOSTS);
            if (what == 0) {
                operates();
            } else if (what < 3) {
                leads();
            } else {
                lives(one);
                all_accept(one, seed, step);
            }
        }
        calms_down(seed);
        changes += w.count;
        world_close();
    }
    check(changes > SEEDS * 5 / test_stride()); /* the authority was really replaced */
}

/* --- single cases --------------------------------------------------------------------------- */

static void a_removed_host_is_not_accepted(void **state)
{
    (void)state;
    json_t *next = NULL;
    world_open(1);
    check_ok(authority_begin(newest(), cluster_key, 1, &next));
    append(next);
    append(authority_issue(newest(), 2));
    json_set_str(record_of(3), "state", "left");
    for (size_t i = 0; i < 3; i++) {
        w.hosts[i].at = w.count - 1;
        take(i);
        tell(i);
    }
    leads();
    for (size_t i = 0; i < 3; i++) {
        w.hosts[i].at = w.count - 1;
        take(i);
        check(!cert_accepted(w.hosts[3].shown, w.hosts[i].accepts, w.hosts[i].known));
    }
    world_close();
}

static void a_host_that_runs_is_waited_for(void **state)
{
    (void)state;
    json_t *next = NULL;
    world_open(1);
    check_ok(authority_begin(newest(), cluster_key, 1, &next));
    append(next);
    check(!followed(newest(), record_of(0)));
    check(advanced() == NULL); /* only the operator ends this step */
    append(authority_issue(newest(), 2));
    check(advanced() == NULL);
    json_set_str(record_of(0), "state", "down");
    check(advanced() == NULL);
    for (size_t i = 1; i < HOSTS; i++) {
        json_set_str(record_of(i), "state", "down");
    }
    next = advanced();
    check_int(json_object_size(json_obj(next, "away")), HOSTS);
    json_decref(next);
    /* nobody knows the certificate of this one */
    json_object_del(record_of(0), "certificates");
    check(advanced() == NULL);
    world_close();
}

static void another_key_opens_nothing(void **state)
{
    (void)state;
    struct authority a;
    json_t *next = NULL;
    static const uint8_t other[32] = {1};
    world_open(1);
    check_code(authority_open(newest(), other, &a), TSR_ECORRUPT);
    check_code(authority_begin(newest(), other, 1, &next), TSR_ECORRUPT);
    check(next == NULL);
    world_close();
}

static void without_memory_there_is_no_record(void **state)
{
    (void)state;
    if (!heap_can_fail()) {
        skip();
    }
    for (unsigned forever = 0; forever < 2; forever++) {
        bool hit = true;
        for (unsigned n = 0; hit; n++) {
            json_t *record = NULL;
            heap_fail(n, forever == 1);
            int rv = authority_record(cluster_key, "cert", "key", &record);
            hit = heap_ok();
            if (rv != 0) {
                check_code(rv, TSR_ENOMEM);
                check(hit && record == NULL);
                continue;
            }
            struct authority a;
            check_ok(authority_open(record, cluster_key, &a)); /* it did without that memory */
            check_str(a.key, "key");
            authority_free(&a);
            json_decref(record);
        }
    }
}

int main(void)
{
    heap_spare_libraries();
    const struct CMUnitTest tests[] = {cmocka_unit_test(without_memory_there_is_no_record),
                                       cmocka_unit_test(any_two_hosts_accept_each_other),
                                       cmocka_unit_test(a_removed_host_is_not_accepted),
                                       cmocka_unit_test(a_host_that_runs_is_waited_for),
                                       cmocka_unit_test(another_key_opens_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
