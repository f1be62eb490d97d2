/* The merge of an image for random states, and the pairing of projects over random renames. */
#include "test.h"

#include "agents/copy/migrate/merge.h"
#include "agents/copy/migrate/pairing.h"
#include "tessera/model/image_version.h"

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
        check(conflict == MERGE_REWOUND ? seen[conflict] == 0 : seen[conflict] > 50);
    }
}

static void closing_takes_exactly_the_readers_that_must_go(void **state)
{
    (void)state;
    json_auto_t *empty = json_pack("{s:s,s:{}}", "visibility", "shared", STATE_MEMBERS);
    seed = 2;
    for (int n = 0; n < 5000; n++) {
        json_auto_t *have = changed(empty, 6), *want = changed(have, dice(5));
        json_auto_t *closed = merge_closed(have, want), *again = merge_closed(closed, want);
        check_int(readers(closed), readers(have) & readers(want));
        check(agree(have, want, "owner") ? agree(closed, have, "owner") : is(closed, "owner", ""));
        check(agree(closed, have, "name"));
        check(json_equal(json_arr(closed, "tags"), json_arr(have, "tags")));
        check(json_equal(closed, again));
    }
}

static void a_restored_side_adds_no_reader_and_gives_no_image_away(void **state)
{
    (void)state;
    json_auto_t *empty = json_pack("{s:s,s:{}}", "visibility", "shared", STATE_MEMBERS);
    seed = 3;
    for (int n = 0; n < 5000; n++) {
        json_auto_t *backup = changed(empty, 6), *base = changed(backup, dice(4));
        json_auto_t *restored = changed(backup, dice(2)), *other = changed(base, dice(3));
        bool ours = dice(2), older = dice(2);
        struct merge m = {.base = base,
                          .ours = ours ? restored : other,
                          .theirs = ours ? other : restored,
                          .rewind = {.ours = ours, .older = older, .restored = !older || dice(2)}};
        enum merge_conflict conflict;
        json_auto_t *result = merge_states(&m, &conflict);
        check_int(readers(result) & ~readers(other), 0);
        check(agree(result, conflict == MERGE_OWNER ? m.ours : other, "owner"));
        check(conflict != MERGE_CLEAN || json_equal(result, other));
        /* It may have revoked these since. */
        check(older || (readers(result) & readers(base) & ~readers(restored)) == 0);
    }
}

static json_t *marked(const char *mark)
{
    json_auto_t *image = json_pack("{s:s*}", VERSION_STATE, mark);
    return merge_state(image, NULL);
}

static void a_withdrawal_wins_a_conflict_and_one_side_can_undo_it(void **state)
{
    (void)state;
    static const char *const marks[] = {NULL, VERSION_EARLIER, VERSION_RESTORED, VERSION_WITHDRAWN};
    for (unsigned n = 0; n < 4 * 4 * 2; n++) {
        const char *before = marks[n % 4], *other = marks[n / 4 % 4];
        json_auto_t *base = marked(before), *bad = marked(VERSION_WITHDRAWN), *rest = marked(other);
        for (int later = 0; later < 2; later++) {
            struct merge m = {.base = base,
                              .ours = n < 16 ? bad : rest,
                              .theirs = n < 16 ? rest : bad,
                              .ours_later = later};
            enum merge_conflict conflict;
            json_auto_t *result = merge_states(&m, &conflict);
            check(json_equal(result, json_equal(base, bad) ? rest : bad));
        }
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

/* This cluster has W (web) and D (db). The source's w and d have the names @w and @d, and its
 * project n has @n unless that is NULL. Takes @shares. Returns the ids here of all three. */
static const char *after_upgrade(const char *w, const char *d, const char *n, json_t *shares)
{
    static char ids[8];
    json_auto_t *pairs = json_object(), *ours = json_object(), *theirs = json_object();
    json_auto_t *notes = json_array();
    const struct pairing p = {
        .pairs = pairs, .ours = ours, .theirs = theirs, .shares = shares, .notes = notes};
    name_project(theirs, "w", w);
    name_project(theirs, "d", d);
    if (n != NULL) {
        name_project(theirs, "n", n);
    }
    name_project(ours, "W", "web");
    name_project(ours, "D", "db");
    pairing_update(&p);
    for (size_t i = 0; i < 3; i++) {
        ids[i] = pairing_local_id(pairing_entry(&p, (const char[]){"wdn"[i], '\0'}))[0];
    }
    json_decref(shares);
    return ids;
}

/* One copy, which got its member @ours at the time "2". */
static json_t *one_share(const char *theirs, const char *began, const char *ours, bool follows)
{
    return json_pack("[{s:{s:s},s:{s:s},s:b}]", "theirs", theirs, began, "ours", ours, "2",
                     "follows", follows);
}

static json_t *both(json_t *shares, json_t *more)
{
    json_array_extend(shares, more);
    json_decref(more);
    return shares;
}

static void the_members_of_a_following_copy_outrank_names(void **state)
{
    (void)state;
    check_str(after_upgrade("web", "db", NULL, one_share("w", "1", "W", true)), "WDn");
    check_str(after_upgrade("new", "db", NULL, one_share("w", "1", "W", true)), "WDn");
    check_str(after_upgrade("db", "old", NULL, one_share("w", "1", "W", true)), "Wdn");
    /* A share that is newer than the copy's member says nothing. */
    check_str(after_upgrade("web", "db", NULL, one_share("d", "3", "W", true)), "WDn");
}

static void members_that_contradict_a_name_leave_the_project_unpaired(void **state)
{
    (void)state;
    /* Users may have changed the members of a migrated image. */
    check_str(after_upgrade("db", "old", NULL, one_share("w", "1", "W", false)), "wdn");
    /* The name was used again, or two names were swapped. */
    check_str(after_upgrade("old", "db", "web", one_share("w", "1", "W", true)), "wDn");
    check_str(after_upgrade("db", "web", NULL, one_share("w", "1", "W", true)), "wdn");
    /* The project had no partner when its share was copied. */
    check_str(after_upgrade("web", "db", NULL, one_share("w", "1", "w", true)), "wDn");
    /* The member's project was renamed, and its share has given way to another one. */
    check_str(after_upgrade("old", "db", "new", one_share("n", "3", "W", true)), "wDn");
    /* Two copies disagree. */
    json_t *shares = both(one_share("w", "1", "W", true), one_share("w", "1", "D", true));
    check_str(after_upgrade("web", "old", NULL, shares), "wdn");
}

/* Here w is paired with W for the reason @here, but the source has given w to D. Returns the id
 * that w has here afterwards. */
static char after_change_there(const char *here, const char *there, size_t note_count)
{
    json_auto_t *pairs = json_object(), *reverse = json_object(), *notes = json_array();
    json_auto_t *ours = json_object(), *theirs = json_object();
    const struct pairing back = {.pairs = reverse, .ours = theirs};
    const struct pairing p = {
        .pairs = pairs, .ours = ours, .theirs = theirs, .reverse = reverse, .notes = notes};
    name_project(theirs, "w", "web");
    name_project(ours, "W", "web");
    name_project(ours, "D", "db");
    pairing_set(pairing_entry(&p, "w"), "W", here, ours);
    pairing_set(pairing_entry(&back, "D"), "w", there, theirs);
    (void)pairing_end_overruled(&p);
    pairing_update(&p);
    check(!pairing_end_overruled(&p));
    check_int(json_array_size(notes), note_count);
    return pairing_local_id(json_obj(pairs, "w"))[0];
}

static void a_pair_follows_the_source_unless_an_operator_chose_it_here(void **state)
{
    (void)state;
    check_int(after_change_there("source", "operator", 0), 'D');
    check_int(after_change_there("source", "name", 0), 'D');
    check_int(after_change_there("name", "operator", 0), 'D');
    check_int(after_change_there("operator", "source", 0), 'W');
    check_int(after_change_there("operator", "operator", 1), 'W');
    check_int(after_change_there("name", "name", 1), 'W');
}

TEST_MAIN(cmocka_unit_test(no_merge_undoes_a_revocation_or_silently_drops_a_share),
          cmocka_unit_test(closing_takes_exactly_the_readers_that_must_go),
          cmocka_unit_test(a_restored_side_adds_no_reader_and_gives_no_image_away),
          cmocka_unit_test(a_withdrawal_wins_a_conflict_and_one_side_can_undo_it),
          cmocka_unit_test(only_its_first_name_pairs_a_project_and_only_once),
          cmocka_unit_test(an_upgrade_believes_unchanged_copies_and_no_names),
          cmocka_unit_test(the_members_of_a_following_copy_outrank_names),
          cmocka_unit_test(members_that_contradict_a_name_leave_the_project_unpaired),
          cmocka_unit_test(a_pair_follows_the_source_unless_an_operator_chose_it_here))
