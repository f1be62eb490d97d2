/* The four answers and the capacity, as functions of their facts. */
#include "test.h"

#include "cluster/status/capacity.h"
#include "cluster/status/service.h"
#include "tessera/base/assert.h"

/* The first letters of the answers: login, download, upload, address. */
static const char *letters_proven(struct service_facts facts, const char *proven)
{
    static char text[SERVICE_ACTIONS + 1];
    facts.hosts = 2;
    facts.images = 5;
    facts.stale.why = "why";
    for (size_t i = 0; i < SERVICE_ACTIONS; i++) {
        facts.proven[i] = proven[i] == 'y'   ? SERVICE_YES
                          : proven[i] == 'p' ? SERVICE_PARTLY
                                             : SERVICE_NO;
    }
    struct service service = service_assess(&facts);
    for (size_t i = 0; i < SERVICE_ACTIONS; i++) {
        check(service.answers[i].reason != NULL);
        text[i] = service_level_name(service.answers[i].level)[0];
    }
    return text;
}

static const char *letters(struct service_facts facts)
{
    return letters_proven(facts, "yyyy");
}
#define ANSWERS(...) letters((struct service_facts){__VA_ARGS__})

static void each_fault_changes_its_own_answers(void **state)
{
    (void)state;
    check_str(ANSWERS(.quorum = QUORUM_HELD), "yyyy");
    check_str(ANSWERS(.room = ROOM_LITTLE), "yypy");
    check_str(ANSWERS(.room = ROOM_NONE), "yyny");
    check_str(ANSWERS(.room = ROOM_FEW_HOSTS), "yyny");
    check_str(ANSWERS(.metadata_full = true), "yyny");
    struct service_facts old = {.only_open_connections = true};
    check_str(letters_proven(old, "yyny"), "yypy");
    old.room = ROOM_NONE;
    check_str(letters_proven(old, "yyny"), "yyny");
    check_str(ANSWERS(.metadata_awaited = true), "nnnp");
    check_str(ANSWERS(.metadata_awaited = true, .keystone = true), "ynnp");
    check_str(ANSWERS(.reports_outdated = true, .address = ADDRESS_ELSEWHERE), "pppp");
    check_str(ANSWERS(.reports_outdated = true, .address = ADDRESS_HELD), "yypy");
    check_str(ANSWERS(.reports_outdated = true, .room = ROOM_NONE), "ppnp");
    check_str(ANSWERS(.full_host_in_use = true), "pppy");
    check_str(ANSWERS(.full_host_in_use = true, .keystone = true), "yppy");
    check_str(ANSWERS(.images_unavailable = 4), "ypyy");
    check_str(ANSWERS(.images_unavailable = 5), "ynyy");
    check_str(ANSWERS(.images_denied = true), "ypyy");
    check_str(ANSWERS(.images_unknown = true), "ypyy");
    check_str(ANSWERS(.data_lost = true), "ypyy");
    check_str(ANSWERS(.hosts_unreachable = 1), "yyyp");
    check_str(ANSWERS(.hosts_unreachable = 1, .address = ADDRESS_HELD), "yyyy");
    check_str(ANSWERS(.address = ADDRESS_UNKNOWN), "pppp");
    check_str(ANSWERS(.address = ADDRESS_GONE), "nnnn");
    check_str(ANSWERS(.hung_host_in_use = true), "yppy");
    check_str(ANSWERS(.hung_host_in_use = true, .uninformed = true), "pppy");
    check_str(ANSWERS(.hung_host_in_use = true, .uninformed = true, .keystone = true), "yppy");
    check_str(ANSWERS(.uninformed = true), "pppy");
    check_str(ANSWERS(.uninformed = true, .keystone = true), "yppy");
    check_str(ANSWERS(.superseded = true), "pppp");
    check_str(ANSWERS(.superseded = true, .keystone = true), "yppp");
    check_str(ANSWERS(.superseded = true, .room = ROOM_NONE), "ppnp");
    check_str(ANSWERS(.commits_hang = true), "yyny");
    check_str(ANSWERS(.commits_stall = true), "yyny");
    check_str(ANSWERS(.deaf_host_in_use = true), "pppy");
    check_str(ANSWERS(.deaf_host_in_use = true, .only_deaf_hosts = true), "ppny");
}

static void no_answer_is_better_than_its_evidence(void **state)
{
    (void)state;
    struct service_facts no_cause = {.quorum = QUORUM_HELD};
    check_str(letters_proven(no_cause, "nnnn"), "nnnn");
    check_str(letters_proven(no_cause, "pyyy"), "pppy"); /* each request needs a token */
    check_str(letters_proven(no_cause, "nyyy"), "nppy");
    check_str(letters_proven(no_cause, "ypyy"), "ypyy");
    check_str(letters_proven(no_cause, "yyny"), "yyny");
    check_str(letters_proven(no_cause, "yyyp"), "yyyp");
    check_str(letters_proven((struct service_facts){.address = ADDRESS_HELD}, "yyyp"), "pppp");
    check_str(letters_proven((struct service_facts){.room = ROOM_LITTLE}, "yyny"), "yyny");
    check_str(letters_proven((struct service_facts){.room = ROOM_NONE}, "yypy"), "yyny");
}

static void without_a_quorum_the_answers_follow_the_rights(void **state)
{
    (void)state;
    struct service_facts facts = {
        .quorum = QUORUM_LOST,
        .address = ADDRESS_BORROWED,
        .stale = {
            .logins = true, .public_images = true, .private_images = true, .shared_images = true}};
    check_str(letters(facts), "yyny");
    facts.stale.shared_images = false;
    check_str(letters(facts), "ypny");
    facts.stale.logins = facts.stale.private_images = false;
    check_str(letters(facts), "npny");
    facts.stale.public_images = false;
    check_str(letters(facts), "nnny");
}

enum { FAULT_BITS = 14 };

static struct service with_faults(unsigned set)
{
    bool has[FAULT_BITS];
    for (unsigned i = 0; i < FAULT_BITS; i++) {
        has[i] = (set >> i & 1) != 0;
    }
    struct service_facts facts = {.hosts = 2, .images = 2};
    facts.quorum = has[0] ? QUORUM_LOST : QUORUM_HELD;
    facts.stale = (struct stale_access){.logins = !has[1],
                                        .public_images = !has[2],
                                        .private_images = !has[3],
                                        .shared_images = !has[4]};
    facts.room = (enum service_room)(has[5] + has[6]);
    facts.images_unavailable = (unsigned)(has[7] + has[8]);
    facts.metadata_full = has[9];
    facts.data_lost = has[10];
    facts.proven[SERVICE_LOGIN] = has[11] ? SERVICE_PARTLY : SERVICE_YES;
    facts.proven[SERVICE_DOWNLOAD] = has[12] ? SERVICE_PARTLY : SERVICE_YES;
    facts.proven[SERVICE_UPLOAD] = has[13] ? SERVICE_NO : SERVICE_YES;
    facts.proven[SERVICE_ADDRESS] = SERVICE_YES;
    return service_assess(&facts);
}

static void a_further_fault_never_improves_an_answer(void **state)
{
    (void)state;
    for (unsigned set = 0; set < 1u << FAULT_BITS; set++) {
        for (unsigned fault = 0; fault < FAULT_BITS; fault++) {
            struct service before = with_faults(set), after = with_faults(set | 1u << fault);
            for (size_t i = 0; i < SERVICE_ACTIONS; i++) {
                check(after.answers[i].level <= before.answers[i].level);
            }
        }
    }
}

enum { SPACES = 4, SIZES = 8 };

/* Stores images of one byte on the emptiest hosts until one does not fit. */
static int64_t fill(int64_t spaces[SPACES], unsigned replicas)
{
    for (int64_t stored = 0;; stored++) {
        bool used[SPACES] = {false};
        for (unsigned n = 0; n < replicas; n++) {
            int best = -1;
            for (int i = 0; i < SPACES; i++) {
                best = !used[i] && (best < 0 || spaces[i] > spaces[best]) ? i : best;
            }
            if (best < 0 || spaces[best]-- == 0) {
                return stored;
            }
            used[best] = true;
        }
    }
}

static void the_capacity_is_what_can_be_stored(void **state)
{
    (void)state;
    check_int(capacity_usable((int64_t[]){100, 100}, 2, 2), 100);
    for (int n = 0; n < SIZES * SIZES * SIZES * SIZES; n++) {
        for (unsigned replicas = 1; replicas <= SPACES; replicas++) {
            int64_t spaces[SPACES];
            for (int i = 0, rest = n; i < SPACES; i++, rest /= SIZES) {
                spaces[i] = rest % SIZES;
            }
            int64_t usable = capacity_usable(spaces, SPACES, replicas);
            check_int(usable, fill(spaces, replicas));
        }
    }
}

TEST_MAIN(cmocka_unit_test(each_fault_changes_its_own_answers),
          cmocka_unit_test(no_answer_is_better_than_its_evidence),
          cmocka_unit_test(without_a_quorum_the_answers_follow_the_rights),
          cmocka_unit_test(a_further_fault_never_improves_an_answer),
          cmocka_unit_test(the_capacity_is_what_can_be_stored))
