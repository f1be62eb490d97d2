/* tools/sim: one seed, or many in processes of their own. */
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "excuses.h"
#include "lasting.h"
#include "reactions.h"
#include "shortcuts.h"
#include "story_choice.h"

enum { CHAOS_MS = 12000, JOBS_MAX = 64, OPS_COUNT = 500, FAULTS_COUNT = 3, SEED_CPU_S = 120 };

struct options {
    uint64_t first, last;
    unsigned jobs, seconds;
    uint64_t chaos_ms;
    fault_set only;
    const char *file, *story;
    struct choice_limits limits;
    char replay[400]; /* the options on which the meaning of a seed depends */
    enum sim_lasting lasting;
    bool trace, twice, single, keep_going, all_count, all_kinds, all_pairs, all_reactions;
};

/* What a run tells its parent. */
struct result {
    uint64_t seed, hash, ops, faults[FAULT_COUNT], steps, ms, leaders, holders;
    uint64_t ops_all[OP_COUNT], ops_ok[OP_COUNT], pair_events[PAIR_COUNT], excuses[EXCUSE_COUNT];
    struct choices choices;
    bool pair;
    enum sim_lasting lasted;
    uint64_t approved_stops, promises_kept, mapped, file_pieces, moves_to_file;
    struct reactions reactions;
};

static struct totals {
    uint64_t runs, counted, failed, ops, steps, ms;
    uint64_t pair_runs, runs_of[RUN_KINDS]; /* the second is without the first */
    uint64_t promises_kept, file_pieces, moves_to_file;
    struct choice_pairs choice_pairs;
    uint64_t seeds_with[FAULT_COUNT], faults[FAULT_COUNT], ops_all[OP_COUNT], ops_ok[OP_COUNT];
    uint64_t pair_events[PAIR_COUNT], lasted[LASTING_COUNT + 1], approved_stops;
    uint64_t mapped, seeds_with_mapped, seeds_with_both[FAULT_COUNT];
    struct reactions reactions;
    struct excuse_totals excuses;
} totals;

static uint64_t faults_of(const struct result *r)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        sum += r->faults[i];
    }
    return sum;
}

static void run(uint64_t seed, const struct options *o, bool other_memory, struct result *out)
{
    if (other_memory) { /* addresses and stale bytes must not matter */
        shortcuts_off = true;
        (void)mallopt(M_PERTURB, 0x5a);
        for (unsigned i = 0; i < 300; i++) {
            void *volatile hole = malloc(17 + i * 13);
            if (i % 3 != 0) {
                free(hole);
            }
        }
    }
    struct world *w = world_new(seed, o->trace);
    w->only = o->only;
    w->traced_file = o->file;
    w->only_lasting = o->lasting;
    if (o->story != NULL) {
        world_tell(w, story_choose(o->story, seed));
    } else {
        struct choices choices = choices_draw(seed, &o->limits);
        world_run(w, &choices, o->chaos_ms);
    }
    *out = (struct result){.seed = seed,
                           .choices = w->choices,
                           .pair = w->pair,
                           .promises_kept = w->promises_kept,
                           .file_pieces = w->file_pieces,
                           .moves_to_file = w->moves_to_file,
                           .lasted = w->lasted,
                           .approved_stops = w->approved_stops,
                           .mapped = content_mapped_count(),
                           .hash = w->hash,
                           .ops = w->ops_done,
                           .steps = w->steps,
                           .ms = world_ms(w),
                           .leaders = w->leaders,
                           .holders = w->holder_changes,
                           .reactions = *reactions_of_run()};
    memcpy(out->faults, w->faults, sizeof(out->faults));
    memcpy(out->pair_events, w->pair_events, sizeof(out->pair_events));
    memcpy(out->excuses, w->excuses, sizeof(out->excuses));
    memcpy(out->ops_all, w->ops_all, sizeof(out->ops_all));
    memcpy(out->ops_ok, w->ops_ok, sizeof(out->ops_ok));
    if (o->single) {
        world_totals(w);
        reactions_add(&totals.reactions, &out->reactions);
        (void)reactions_show(&totals.reactions);
    }
}

static void show(const struct result *r)
{
    printf("seed %llu: ok, %llu operations, %llu faults, %llu leaders, %llu endpoint holders, "
           "%llu steps, %.1f s of virtual time, hash %016llx\n",
           (unsigned long long)r->seed, (unsigned long long)r->ops,
           (unsigned long long)faults_of(r), (unsigned long long)r->leaders,
           (unsigned long long)r->holders, (unsigned long long)r->steps, (double)r->ms / 1000,
           (unsigned long long)r->hash);
}

static bool counts(const struct result *r)
{
    return r->ops >= OPS_COUNT && faults_of(r) >= FAULTS_COUNT;
}

static void add(const struct result *r)
{
    totals.runs++;
    totals.pair_runs += r->pair;
    totals.runs_of[r->choices.value[CHOOSE_RUN]] += !r->pair;
    choice_pairs_add(&totals.choice_pairs, &r->choices);
    totals.promises_kept += r->promises_kept;
    totals.file_pieces += r->file_pieces;
    totals.moves_to_file += r->moves_to_file;
    totals.counted += counts(r);
    totals.ops += r->ops;
    totals.steps += r->steps;
    totals.ms += r->ms;
    totals.lasted[r->lasted]++;
    totals.approved_stops += r->approved_stops;
    totals.mapped += r->mapped;
    totals.seeds_with_mapped += r->mapped > 0;
    reactions_add(&totals.reactions, &r->reactions);
    excuses_add(&totals.excuses, r->seed, r->choices.value[CHOOSE_RUN] == RUN_BLIND_SPOTS,
                r->excuses);
    for (unsigned i = 0; i < PAIR_COUNT; i++) {
        totals.pair_events[i] += r->pair_events[i];
    }
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        totals.faults[i] += r->faults[i];
        totals.seeds_with[i] += r->faults[i] > 0;
        totals.seeds_with_both[i] += r->faults[i] > 0 && r->mapped > 0;
    }
    for (unsigned i = 0; i < OP_COUNT; i++) {
        totals.ops_all[i] += r->ops_all[i];
        totals.ops_ok[i] += r->ops_ok[i];
    }
}

/* --- many seeds: a process each ------------------------------------------------------------- */

struct job {
    pid_t pid;
    int from;
    uint64_t seed;
    bool second;
};

/* This ends a seed that spins, however busy the machine is. An ordinary one takes a second. */
static void limit_processor_time(const struct options *o)
{
    rlim_t seconds = SEED_CPU_S * (1 + o->chaos_ms / CHAOS_MS);
    (void)setrlimit(RLIMIT_CPU, &(struct rlimit){seconds, seconds});
}

static void start(struct job *j, uint64_t seed, bool second, const struct options *o)
{
    int fds[2];
    fflush(stdout);
    tsr_assert(pipe(fds) == 0);
    pid_t pid = fork();
    tsr_assert(pid >= 0);
    if (pid == 0) {
        struct result r;
        close(fds[0]);
        limit_processor_time(o);
        run(seed, o, second, &r);
        bool sent = write(fds[1], &r, sizeof(r)) == (ssize_t)sizeof(r);
        _exit(sent ? 0 : 2);
    }
    close(fds[1]);
    *j = (struct job){pid, fds[0], seed, second};
}

/* Waits for any job; its slot. */
static unsigned finish(struct job *jobs, unsigned count, struct result *r, bool *ok)
{
    int status = 0;
    pid_t pid = wait(&status);
    for (unsigned i = 0; i < count; i++) {
        if (jobs[i].pid == pid) {
            *ok = read(jobs[i].from, r, sizeof(*r)) == (ssize_t)sizeof(*r) && WIFEXITED(status) &&
                  WEXITSTATUS(status) == 0;
            close(jobs[i].from);
            jobs[i].pid = 0;
            return i;
        }
    }
    tsr_assert(false);
    return 0;
}

static void show_totals(double seconds)
{
    printf("%llu seeds (%llu count), %llu failed, %llu operations, %llu steps, %.0f s of virtual "
           "time in %.1f s\n",
           (unsigned long long)totals.runs, (unsigned long long)totals.counted,
           (unsigned long long)totals.failed, (unsigned long long)totals.ops,
           (unsigned long long)totals.steps, (double)totals.ms / 1000, seconds);
    for (unsigned i = 0; i < OP_COUNT; i++) {
        printf("  %-14s %8llu, ok %llu\n", sim_op_names[i], (unsigned long long)totals.ops_all[i],
               (unsigned long long)totals.ops_ok[i]);
    }
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        printf("  %-14s %6llu in %llu seeds\n", sim_fault_names[i],
               (unsigned long long)totals.faults[i], (unsigned long long)totals.seeds_with[i]);
    }
    for (unsigned i = 0; i < LASTING_COUNT; i++) {
        printf("  lasting %-14s in %llu seeds\n", sim_lasting_names[i],
               (unsigned long long)totals.lasted[i]);
    }
    printf("  approved stops %6llu\n", (unsigned long long)totals.approved_stops);
    printf("  promises kept  %6llu\n", (unsigned long long)totals.promises_kept);
    printf("  pieces of files %5llu, %llu after a slow reader gave its memory back\n",
           (unsigned long long)totals.file_pieces, (unsigned long long)totals.moves_to_file);
    printf("  mapped images  %6llu in %llu seeds\n", (unsigned long long)totals.mapped,
           (unsigned long long)totals.seeds_with_mapped);
}

/* The other options make some excuses much more frequent. */
static bool has_usual_faults(const struct options *o)
{
    return o->story == NULL && o->only == 0 && o->lasting == LASTING_COUNT &&
           o->chaos_ms <= CHAOS_MS;
}

/* Each kind of fault must be seen in one of twenty seeds of its kind of run: what hardly happens
 * tests nothing. It must also meet mapped images. */
static bool all_kinds_seen(void)
{
    bool all = totals.moves_to_file > 0;
    if (!all) {
        fprintf(stderr, "no slow reader has moved to a file\n");
    }
    for (unsigned i = 0; i < FAULT_COUNT; i++) {
        uint64_t runs = totals.runs_of[fault_is_blind_spot(i) ? RUN_BLIND_SPOTS : RUN_ORDINARY];
        if (totals.seeds_with[i] * 20 < runs) {
            fprintf(stderr, "%s happened in %llu of %llu seeds only\n", sim_fault_names[i],
                    (unsigned long long)totals.seeds_with[i], (unsigned long long)runs);
            all = false;
        } else if (runs > 0 && totals.seeds_with_both[i] == 0) {
            fprintf(stderr, "%s never happened beside a mapped image\n", sim_fault_names[i]);
            all = false;
        }
    }
    return all;
}

/* Prints them, too. */
static bool all_pair_events_seen(void)
{
    bool all = true;
    for (unsigned i = 0; i < PAIR_COUNT; i++) {
        bool rare = totals.pair_events[i] * 20 < totals.pair_runs;
        printf("  %-14s %6llu%s\n", sim_pair_names[i], (unsigned long long)totals.pair_events[i],
               rare ? ", too rare for --all-kinds" : "");
        all = all && !rare;
    }
    return all;
}

static double now_s(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static volatile sig_atomic_t stopped;

static void on_stop(int sig)
{
    (void)sig;
    stopped = 1; /* what runs ends, and the totals are told */
}

static const char *flag_of(const struct options *o, uint64_t seed)
{
    static char story[100];
    if (o->story != NULL) {
        (void)snprintf(story, sizeof(story), " --story %s", story_choose(o->story, seed)->name);
        return story;
    }
    return o->replay;
}

static int hunt(const struct options *o)
{
    struct job jobs[JOBS_MAX] = {0};
    uint64_t seed = o->first, hashes[JOBS_MAX] = {0};
    unsigned running = 0;
    double begin = now_s();
    (void)signal(SIGTERM, on_stop);
    (void)signal(SIGINT, on_stop);
    while (running > 0 || seed <= o->last) {
        bool more = seed <= o->last && stopped == 0 && (totals.failed == 0 || o->keep_going) &&
                    (o->seconds == 0 || now_s() - begin < o->seconds);
        if (!more && running == 0) {
            break;
        }
        for (unsigned i = 0; more && i < o->jobs; i++) {
            if (jobs[i].pid == 0) {
                start(&jobs[i], seed++, false, o);
                running++;
                more = seed <= o->last;
            }
        }
        struct result r = {0};
        bool ok = false;
        unsigned i = finish(jobs, o->jobs, &r, &ok);
        running--;
        if (!ok) {
            totals.failed++;
            fprintf(stderr, "seed %llu FAILED; replay with: tools/sim --seed %llu --trace%s\n",
                    (unsigned long long)jobs[i].seed, (unsigned long long)jobs[i].seed,
                    flag_of(o, jobs[i].seed));
            continue;
        }
        if (o->twice && !jobs[i].second) {
            hashes[i] = r.hash;
            start(&jobs[i], jobs[i].seed, true, o);
            running++;
            continue;
        }
        if (o->twice && hashes[i] != r.hash) {
            totals.failed++;
            fprintf(stderr, "seed %llu FAILED: two runs differ\n", (unsigned long long)r.seed);
            continue;
        }
        if (o->all_count && !counts(&r)) {
            show(&r);
        }
        add(&r);
    }
    bool good = totals.failed == 0 && totals.runs > 0;
    if (o->story == NULL) {
        show_totals(now_s() - begin);
        good = choice_pairs_check(&totals.choice_pairs, &o->limits, o->all_pairs) && good;
        good = (all_pair_events_seen() || !o->all_kinds) && good;
    }
    good = excuses_show(&totals.excuses, has_usual_faults(o)) && good;
    if (o->all_count && totals.counted < totals.runs) {
        fprintf(stderr, "%llu seeds do not count\n",
                (unsigned long long)(totals.runs - totals.counted));
        good = false;
    }
    if (o->all_kinds && !all_kinds_seen()) {
        good = false;
    }
    if (!reactions_show(&totals.reactions) && o->all_reactions) {
        fprintf(stderr, "a rule of `enum move_rule` has never fired: see stories_moves.c\n");
        good = false;
    }
    printf("%llu passed, %llu failed\n", (unsigned long long)totals.runs,
           (unsigned long long)totals.failed);
    return good ? 0 : 1;
}

/* --- command line --------------------------------------------------------------------------- */

static int usage(void)
{
    fprintf(
        stderr,
        "usage: sim --seed S [--trace] [--ms N]\n"
        "       sim --seeds A..B [--jobs N] [--seconds T] [--twice] [--keep-going] [--ms N]\n"
        "  --seed S      replay one seed; --trace prints each event\n"
        "  --seeds A..B  run many, N at a time, for at most about T seconds\n"
        "  --pair        two hosts, with orderly stops, fencing and takeovers\n"
        "  --witness     two image hosts and a witness\n"
        "  --blind-spots every run has rollbacks, disks that are away, and lost copies\n"
        "  --crashes     every run has only crashes and power cuts, and must leave nothing\n"
        "  --story NAME  that story of stories.c instead of random faults; all: each in turn\n"
        "  --story P,P.. the stories with such a part in their names, like\n"
        "                outage/two/hang, promise/ or move/; without seeds, each of them once\n"
        "  --twice       run each seed twice: both runs must be the same\n"
        "  --all-count   fail unless every seed counts: 500 operations, 3 faults\n"
        "  --all-kinds   fail unless each kind of fault happens in one of 20 seeds\n"
        "  --all-pairs   fail unless all pairs of choices meet; a large run checks the likely "
        "ones\n"
        "  --all-reactions  fail unless each rule for moving the address or the leadership fires\n"
        "  --only F,F..  these kinds of fault only, as named in the totals\n"
        "  --lasting F   this fault lasts at the end, where the run allows it\n"
        "  --file HEX    also trace what hosts do to the files with this in their names\n"
        "  --ms N        length of the part with faults, in virtual milliseconds\n");
    return 2;
}

/* "kill,pause" */
static bool parse_only(const char *text, fault_set *out)
{
    while (*text != '\0') {
        size_t n = strcspn(text, ","), i = 0;
        while (i < FAULT_COUNT &&
               (strlen(sim_fault_names[i]) != n || strncmp(sim_fault_names[i], text, n) != 0)) {
            i++;
        }
        if (i == FAULT_COUNT) {
            return false;
        }
        *out |= (fault_set)1 << i;
        text += n + (text[n] == ',');
    }
    return *out != 0;
}

/* Rules out the runs in which the faults of --only cannot happen, or would be too much. */
static void limit_by_faults(struct options *o)
{
    unsigned *excluded = o->limits.excluded;
    if (o->only != 0 && excluded[CHOOSE_RUN] == 0) {
        excluded[CHOOSE_RUN] =
            ~(1u << (o->only >> FAULT_late_disk != 0 ? RUN_BLIND_SPOTS : RUN_ORDINARY));
    }
    if (o->only != 0 && excluded[CHOOSE_LAYOUT] == 0) {
        excluded[CHOOSE_LAYOUT] = LAYOUTS_OF_PAIRS;
    }
}

static void note_for_replay(struct options *o, const char *option, const char *value)
{
    size_t size = strlen(o->replay);
    (void)snprintf(o->replay + size, sizeof(o->replay) - size, " %s%s%s", option,
                   value != NULL ? " " : "", value != NULL ? value : "");
}

static bool parse_choice(const char *option, struct options *o)
{
    static const struct {
        const char *option;
        enum sim_choice choice;
        unsigned values;
    } forced[] = {
        {"--pair", CHOOSE_LAYOUT, LAYOUTS_OF_PAIRS},
        {"--witness", CHOOSE_LAYOUT, 1 << LAYOUT_WITNESS},
        {"--blind-spots", CHOOSE_RUN, 1 << RUN_BLIND_SPOTS},
        {"--crashes", CHOOSE_RUN, 1 << RUN_CRASHES},
    };
    for (size_t i = 0; i < array_len(forced); i++) {
        if (strcmp(option, forced[i].option) == 0) {
            o->limits.excluded[forced[i].choice] |= ~forced[i].values;
            return true;
        }
    }
    return false;
}

static bool parse(int argc, char **argv, struct options *o)
{
    for (int i = 1; i < argc; i++) {
        const char *a = argv[i], *v = i + 1 < argc ? argv[i + 1] : NULL;
        if (strcmp(a, "--trace") == 0) {
            o->trace = true;
        } else if (parse_choice(a, o)) {
            note_for_replay(o, a, NULL);
        } else if (strcmp(a, "--all-pairs") == 0) {
            o->all_pairs = true;
        } else if (strcmp(a, "--twice") == 0) {
            o->twice = true;
        } else if (strcmp(a, "--all-count") == 0) {
            o->all_count = true;
        } else if (strcmp(a, "--all-kinds") == 0) {
            o->all_kinds = true;
        } else if (strcmp(a, "--all-reactions") == 0) {
            o->all_reactions = true;
        } else if (strcmp(a, "--keep-going") == 0) {
            o->keep_going = true;
        } else if (v != NULL && strcmp(a, "--seed") == 0) {
            o->first = o->last = strtoull(argv[++i], NULL, 10);
            o->single = true;
        } else if (v != NULL && strcmp(a, "--seeds") == 0) {
            char *end;
            o->first = strtoull(argv[++i], &end, 10);
            if (strncmp(end, "..", 2) != 0) {
                return false;
            }
            o->last = strtoull(end + 2, NULL, 10);
        } else if (v != NULL && strcmp(a, "--jobs") == 0) {
            o->jobs = (unsigned)strtoul(argv[++i], NULL, 10);
        } else if (v != NULL && strcmp(a, "--seconds") == 0) {
            o->seconds = (unsigned)strtoul(argv[++i], NULL, 10);
        } else if (v != NULL && strcmp(a, "--only") == 0) {
            note_for_replay(o, a, v);
            if (!parse_only(argv[++i], &o->only)) {
                return false;
            }
        } else if (v != NULL && strcmp(a, "--lasting") == 0 && lasting_parse(v, &o->lasting)) {
            note_for_replay(o, a, argv[++i]);
        } else if (v != NULL && strcmp(a, "--file") == 0) {
            o->file = argv[++i];
        } else if (v != NULL && strcmp(a, "--story") == 0 && story_choose(v, 1) != NULL) {
            o->story = argv[++i];
        } else if (v != NULL && strcmp(a, "--ms") == 0) {
            note_for_replay(o, a, v);
            o->chaos_ms = strtoull(argv[++i], NULL, 10);
        } else {
            return false;
        }
    }
    if (o->story != NULL && o->last == 0) {
        o->first = 1;
        o->last = story_matches(o->story);
    }
    limit_by_faults(o);
    return o->last >= o->first && o->jobs >= 1 && o->jobs <= JOBS_MAX && o->last > 0;
}

int main(int argc, char **argv)
{
    struct options o = {.jobs = 1, .chaos_ms = CHAOS_MS, .lasting = LASTING_COUNT};
    if (!parse(argc, argv, &o)) {
        return usage();
    }
    if (!choices_are_possible(&o.limits)) {
        fprintf(stderr,
                "sim: no run has all of%s. A run has one layout and one kind, and two hosts get "
                "only ordinary faults.\n",
                o.replay);
        return 2;
    }
    if (!o.single) {
        return hunt(&o);
    }
    struct result r;
    run(o.first, &o, false, &r);
    show(&r);
    fflush(stdout);
    _exit(0); /* what crashed hosts left behind is not a leak */
}
