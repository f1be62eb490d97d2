/* The merge of an image for random states, and the pairing of projects over random renames. */
#include "test.h"

#include "cli/migrate/merge.h"
#include "cli/migrate/pairing.h"

static const char *const projects[] = {"a", "b", "c", "stranger"};
static uint64_t seed;

static unsigned dice(unsigned sides)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % sides;
}

static bool is(const json_t *object, const char *key, const char *text)
{
    return strcmp(json_str_or(object, key, ""), text) == 0;
}

static bool agree(const json_t *a, const json_t *b, const char *key)
{
    return is(a, key, json_str_or(b, key, ""));
}

static json_t *changed(const json_t *from, unsigned changes)
{
    static const char *const visibilities[] = {"shared", "shared", "private", "community",
                                               "public"};
    json_auto_t *image = json_deep_copy(from);
    for (unsigned n = 0; n < changes; n++) {
        const char *word = projects[dice(3)];
        unsigned kind = dice(9);
        if (kind < 3) {
            json_set_str(json_obj(image, STATE_MEMBERS), word, dice(2) ? "accepted" : "pending");
        } else if (kind == 3) {
            json_object_del(json_obj(image, STATE_MEMBERS), word);
        } else if (kind == 4) {
            json_set_str(image, "visibility", visibilities[dice(5)]);
        } else if (kind == 5) {
            json_set_str(image, "status", dice(2) ? "active" : "deactivated");
        } else if (kind == 6) {
            json_object_set_new(image, "tags", json_pack("[s]", word));
        } else {
            json_set_str(image, kind == 7 ? "owner" : "name", word);
        }
    }
    return merge_state(image, NULL);
}

/* One bit for each project that may read without being the owner. */
static unsigned readers(const json_t *state)
{
    bool open = is(state, "visibility", "public") || is(state, "visibility", "community");
    unsigned bits = 0;
    for (unsigned n = 0; n < 4 && is(state, "status", "active"); n++) {
        bits |= (unsigned)(open || json_str(json_obj(state, STATE_MEMBERS), projects[n]) != NULL)
                << n;
    }
    return bits;
}

static void check_merge(const struct merge *m, const json_t *result, enum merge_conflict conflict)
{
    unsigned ours = readers(m->ours), theirs = readers(m->theirs), got = readers(result);
    unsigned granted = m->base != NULL ? (ours | theirs) & ~readers(m->base) : 0;
    check_int(got, (ours & theirs) | (conflict <= MERGE_MEMBERS ? granted : 0));
    check((got & ~ours) == 0 || merge_widens(m->ours, result));
    check(!json_equal(m->base, m->ours) || json_equal(result, m->theirs));
    check(!json_equal(m->base, m->theirs) || json_equal(result, m->ours));
    bool one_sided =
        m->base != NULL && (agree(m->base, m->ours, "owner") || agree(m->base, m->theirs, "owner"));
    check((conflict == MERGE_OWNER) == (!agree(m->ours, m->theirs, "owner") && !one_sided));
    if (conflict == MERGE_OWNER) {
        check(agree(result, m->ours, "owner"));
    } else if (m->base == NULL ||
               (!agree(m->base, m->ours, "name") && !agree(m->base, m->theirs, "name"))) {
        check(agree(result, m->ours_later ? m->ours : m->theirs, "name"));
    } else {
        check(agree(result, agree(m->base, m->ours, "name") ? m->theirs : m->ours, "name"));
    }
}

static void no_merge_undoes_a_revocation_or_silently_drops_a_share(void **state)
{
    (void)state;
    unsigned seen[MERGE_OWNER + 1] = {0};
    json_auto_t *empty = json_pack("{s:s,s:{}}", "visibility", "shared", STATE_MEMBERS);
    seed = 1;
    for (int n = 0; n < 10000; n++) {
        json_auto_t *base = changed(empty, 6);
        json_auto_t *ours = changed(base, dice(4)), *theirs = changed(base, dice(4));
        struct merge m = {.base = dice(5) > 0 ? base : NULL, .ours = ours, .theirs = theirs};
        enum merge_conflict conflict;
        m.ours_later = dice(2);
        json_auto_t *result = merge_states(&m, &conflict);
        check_merge(&m, result, conflict);
        seen[conflict]++;
    }
    for (int conflict = 0; conflict <= MERGE_OWNER; conflict++) {
        check(seen[conflict] > 50);
    }
}

static void name_project(json_t *all, const char *id, const char *name)
{
    json_object_set_new(all, id, json_pack("{s:s,s:s}", "name", name, "domain", "Default"));
}

/* @first: {their id: its first name}. @partners: {their id: its first partner}. */
static void check_pairs(const struct pairing *p, const json_t *first, json_t *partners)
{
    json_auto_t *taken = json_object();
    const char *id;
    json_t *pair;
    json_object_foreach(p->pairs, id, pair)
    {
        const char *ours = json_str(pair, "project");
        if (ours != NULL && json_str(partners, id) == NULL) {
            check_str(json_str(json_obj(p->ours, ours), "name"), json_str(first, id));
            json_set_str(partners, id, ours);
        }
        check_str(pairing_local_id(pair), json_str_or(partners, id, id));
        check(!json_bool(taken, pairing_local_id(pair), false));
        json_set_bool(taken, pairing_local_id(pair), true);
    }
}

static void only_its_first_name_pairs_a_project_and_only_once(void **state)
{
    (void)state;
    size_t paired = 0;
    seed = 2;
    for (int life = 0; life < 200; life++) {
        json_auto_t *pairs = json_object(), *ours = json_object(), *theirs = json_object();
        json_auto_t *first = json_object(), *partners = json_object();
        const struct pairing p = {.pairs = pairs, .ours = ours, .theirs = theirs};
        for (int step = 0; step < 20; step++) {
            bool here = dice(2);
            const char id[] = {here ? 'o' : 't', (char)('0' + dice(4)), '\0'};
            const char *name = projects[dice(4)];
            if (dice(6) == 0) {
                json_object_del(here ? ours : theirs, id);
            } else {
                name_project(here ? ours : theirs, id, name);
                json_set_str(first, id, json_str_or(first, id, name));
            }
            pairing_update(&p);
            check_pairs(&p, first, partners);
        }
        paired += json_object_size(partners);
    }
    check(paired > 200);
}

/* The source has w (web) and d (db), and this cluster W (web) and D (db). Takes @owners. */
static void check_upgrade(json_t *owners, const char *of_web, const char *of_db, size_t note_count)
{
    json_auto_t *pairs = json_object(), *ours = json_object(), *theirs = json_object();
    json_auto_t *notes = json_array();
    name_project(theirs, "w", "web");
    name_project(theirs, "d", "db");
    name_project(ours, "W", "web");
    name_project(ours, "D", "db");
    pairing_update(&(struct pairing){
        .pairs = pairs, .ours = ours, .theirs = theirs, .owners = owners, .notes = notes});
    check_str(pairing_local_id(json_obj(pairs, "w")), of_web);
    check_str(pairing_local_id(json_obj(pairs, "d")), of_db);
    check_int(json_array_size(notes), note_count);
    json_decref(owners);
}

static void an_upgrade_believes_unchanged_copies_and_no_names(void **state)
{
    (void)state;
    check_upgrade(json_pack("{s:{s:b}}", "w", "W", false), "W", "D", 0);
    check_upgrade(json_pack("{s:{s:b}}", "w", "D", true), "D", "d", 1);
    check_upgrade(json_pack("{s:{s:b}}", "w", "D", false), "w", "d", 2);
    check_upgrade(json_pack("{s:{s:b}}", "w", "w", true), "w", "D", 1);
    check_upgrade(json_pack("{s:{s:b,s:b}}", "w", "W", true, "D", true), "w", "d", 2);
    check_upgrade(json_pack("{s:{s:b},s:{s:b}}", "w", "W", true, "d", "W", true), "w", "d", 2);
    check_upgrade(json_pack("{s:{s:b},s:{s:b}}", "w", "W", true, "d", "W", false), "W", "d", 1);
}

TEST_MAIN(cmocka_unit_test(no_merge_undoes_a_revocation_or_silently_drops_a_share),
          cmocka_unit_test(only_its_first_name_pairs_a_project_and_only_once),
          cmocka_unit_test(an_upgrade_believes_unchanged_copies_and_no_names))
