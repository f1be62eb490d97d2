/* Events: what is noted of commands, how the leader stores it, and how pages of it are read. */
#include "event_store.h"

#include "meta/events/events.h"
#include "tessera/base/log.h"

static const char *kind_at(const json_t *list, size_t i)
{
    return json_str_or(json_array_get(list, i), "kind", "");
}

static void make(struct store *s, unsigned n, const char *owner)
{
    check_ok(run(s, "{'op':'image.create','image':{'id':'%s','name':'image %u','owner':'%s'}}",
                 uuid(n), n, owner));
}

static void commands_become_events(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    check_ok(run(&s, "{'op':'host.add','name':'alpha','roles':['image'],'zone':null,'api_url':'u',"
                     "'peer_address':'p','raft_address':'r','version':'1'}"));
    check_ok(run(&s, "{'op':'host.state','id':1,'state':'down'}"));
    check_ok(run(&s, "{'op':'host.state','id':1,'state':'up'}"));
    check_ok(run(&s, "{'op':'host.update','id':1,'set':{'drain':true,'name':'beta'},"
                     "'who':{'user':'ann','user_id':'u','request_id':'req-1','host':1}}"));
    check_ok(run(&s, "{'op':'setting.put','name':'replicas','value':3}"));
    check_ok(run(&s, "{'op':'dir.put','kind':'user','id':'u','value':{'name':'eve'}}"));
    check_ok(run(&s, "{'op':'dir.put','kind':'token_key','id':'k','value':{}}"));
    check_code(run(&s, "{'op':'host.state','id':9,'state':'up'}"), TSR_ENOENT);
    check(store_events(&s, NULL, NULL));
    json_t *list = read_events(&s, (struct meta_event_query){.forward = true}, NULL);
    static const char *const kinds[] = {"host.joined",        "host.down",    "host.up",
                                        "host.drain_started", "host.renamed", "setting.changed",
                                        "user.created"};
    check_int(json_array_size(list), array_len(kinds));
    for (size_t i = 0; i < array_len(kinds); i++) {
        check_str(kind_at(list, i), kinds[i]);
        check_int(json_int(json_array_get(list, i), "event", 0), i + 1);
    }
    const json_t *drain = json_array_get(list, 3);
    check_str(json_str_or(drain, "text", ""), "Host beta is being drained.");
    check_str(json_str_or(drain, "user", ""), "ann");
    check_str(json_str_or(drain, "request_id", ""), "req-1");
    check_str(json_str_or(drain, "host", ""), "alpha"); /* as it was named then */
    json_decref(list);
    check(!store_events(&s, NULL, NULL)); /* an idle cluster writes nothing */
    store_close(&s);
}

static void projects_see_their_images(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    make(&s, 1, "p1");
    make(&s, 2, "p2");
    check_ok(run(&s, "{'op':'image.update','id':'%s','set':{'visibility':'shared','name':'x\\ny'}}",
                 uuid(1)));
    check_ok(run(&s, "{'op':'member.add','id':'%s','member':'p2'}", uuid(1)));
    check_ok(run(&s, "{'op':'image.delete','id':'%s'}", uuid(1)));
    check_ok(run(&s, "{'op':'setting.put','name':'replicas','value':3}"));
    check(store_events(&s, NULL, NULL));
    json_t *list = read_events(&s, (struct meta_event_query){.project = "p1"}, NULL);
    check_int(json_array_size(list), 4); /* the newest first; the member goes with its image */
    check_str(kind_at(list, 0), "image.deleted");
    check_str(kind_at(list, 1), "image.shared");
    check_str(json_str_or(json_array_get(list, 2), "text", ""),
              "Image \"x y\" was changed: name from \"image 1\" to \"x y\".");
    check_str(kind_at(list, 3), "image.created");
    json_decref(list);
    list = read_events(&s, (struct meta_event_query){.rings = {[EVENTS_CLUSTER] = true}}, NULL);
    check_int(json_array_size(list), 1);
    json_decref(list);
    store_close(&s);
}

static json_t *newest_of(struct store *s, const char *image)
{
    check(store_events(s, NULL, NULL));
    json_t *list = read_events(s, (struct meta_event_query){.image = image, .limit = 1}, NULL);
    json_t *event = json_incref(json_array_get(list, 0));
    json_decref(list);
    return event;
}

static void a_change_has_its_values_and_its_step_among_the_versions(void **state)
{
    (void)state;
#define MARK(name, value) "'props_set':{'os_glance_version_" name "':'" value "'}"
    static const struct {
        const char *change, *text, *version;
    } rows[] = {
        {"'set':{'visibility':'public'}", "was changed: visibility from shared to public.", ""},
        {"'set':{'owner':'heir'}", "was changed: owner (now heir).", ""},
        {"'set':{'os_hidden':true}", "was changed: whether it is listed (now hidden).", ""},
        {"'set':{'os_hidden':false}," MARK("published", "2027-01-01T00:00:00Z"),
         "was published as the current version.", "published"},
        {"'set':{},'props_set':{'key':'secret'}", "was changed: properties.", ""},
        {"'set':{'os_hidden':true}," MARK("state", "earlier"),
         "was replaced by another version, and this one is hidden.", "replaced"},
        {"'set':{'os_hidden':false,'visibility':'private'}," MARK("state", "restored"),
         "was rolled back to this version. Also changed: visibility from public to private.",
         "restored"},
        {"'set':{'min_ram':1}", "was changed: memory needed.", ""},
        {"'set':{'os_hidden':true}," MARK("state", "withdrawn"),
         "was rolled back, and this version is withdrawn.", "withdrawn"},
    };
    struct store s;
    char id[64];
    store_open(&s);
    snprintf(id, sizeof(id), "%s", uuid(1));
    check_ok(run(&s,
                 "{'op':'image.create','image':{'id':'%s','name':'n','owner':'former','visibility':"
                 "'shared'}}",
                 id));
    for (size_t i = 0; i < array_len(rows); i++) {
        check_ok(run(&s, "{'op':'image.update','id':'%s',%s}", id, rows[i].change));
        make(&s, 2 + (unsigned)i, "other"); /* its event is newer */
        json_t *event = newest_of(&s, id);
        check_str(json_str_or(event, "text", "") + strlen("Image \"n\" "), rows[i].text);
        check_str(json_str_or(event, "version", ""), rows[i].version);
        check_str(json_str_or(json_obj(event, "old"), "owner", ""), i == 1 ? "former" : "");
        json_decref(event);
    }
    store_close(&s);
}

static void a_condition_in_front_of_a_change_is_no_event(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    make(&s, 1, "p1");
    check_ok(run(&s,
                 "{'op':'batch','commands':[{'op':'image.update','id':'%s','version':1,'set':{}},"
                 "{'op':'image.update','id':'%s','set':{'min_ram':1}}]}",
                 uuid(1), uuid(1)));
    check(store_events(&s, NULL, NULL));
    json_t *list = read_events(&s, (struct meta_event_query){.project = "p1"}, NULL);
    check_int(json_array_size(list), 2);
    check_str(kind_at(list, 0), "image.updated");
    json_decref(list);
    store_close(&s);
}

static void count_anns(void *arg, enum log_level level, const char *line)
{
    (void)level;
    *(unsigned *)arg += strstr(line, "user=\"ann\"") != NULL;
}

static void deletions_and_changes_of_readers_are_logged_in_any_burst(void **state)
{
    (void)state;
    static const char *const changes[] = {
        "'image.update','set':{'visibility':'shared'}", "'member.add','member':'q'",
        "'member.remove','member':'q'", "'image.update','set':{'owner':'q'}", "'image.delete'"};
    enum { IMAGES = NOTES_RESERVE / 4 };
    struct store s;
    unsigned logged = 0;
    store_open(&s);
    log_set_level(LOG_INFO);
    log_set_sink(count_anns, &logged);
    for (unsigned n = 0; n < IMAGES; n++) {
        check_ok(
            run(&s, "{'op':'image.create','image':{'id':'%s','visibility':'private'}}", uuid(n)));
        for (size_t i = 0; i < array_len(changes); i++) {
            check_ok(run(&s, "{'op':%s,'id':'%s','who':{'user':'ann'}}", changes[i], uuid(n)));
        }
    }
    log_set_sink(NULL, NULL);
    log_set_level(LOG_ERROR);
    check_int(logged, IMAGES * array_len(changes));
    check(store_events(&s, NULL, NULL));
    json_t *list = read_events(&s, (struct meta_event_query){.limit = NOTES_RESERVE}, NULL);
    int64_t told = 0, counted = 0; /* each ring counts those that it has left out */
    for (size_t i = 0; i < json_array_size(list); i++) {
        int64_t count = json_int(json_array_get(list, i), "count", 0);
        counted += count;
        told += count == 0;
    }
    check(told > NOTES_MAX / 2);
    check_int(told + counted, logged + IMAGES);
    json_decref(list);
    store_close(&s);
}

static void bursts_are_counted(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    for (unsigned i = 0; i < 1000; i++) { /* within a second */
        make(&s, i, "p");
    }
    check(store_events(&s, NULL, NULL));
    json_t *list = read_events(&s, (struct meta_event_query){.limit = 100}, NULL);
    size_t told = json_array_size(list) - 1;
    check(told >= 50 && told < 60);
    check_str(kind_at(list, 0), "image.more");
    check_int(json_int(json_array_get(list, 0), "count", 0), 1000 - told);
    json_decref(list);
    s.now += 60 * 1000000;
    make(&s, 1001, "p");
    check(store_events(&s, NULL, NULL));
    list = read_events(&s, (struct meta_event_query){.limit = 1}, NULL);
    check_str(kind_at(list, 0), "image.created");
    json_decref(list);
    store_close(&s);
}

/* How many of @count changes in one moment get an event of their own. */
static unsigned told_of(struct store *s, unsigned count)
{
    static unsigned next = 2000;
    struct meta_view *v = view(s);
    uint64_t before = meta_events_newest(v);
    meta_view_close(v);
    s->now -= count * 1000; /* each command takes a millisecond */
    for (unsigned i = 0; i < count; i++) {
        make(s, next++, "p");
    }
    check(store_events(s, NULL, NULL));
    json_t *list =
        read_events(s, (struct meta_event_query){.forward = true, .after = before}, NULL);
    unsigned told = 0;
    for (size_t i = 0; i < json_array_size(list); i++) {
        told += strcmp(kind_at(list, i), "image.created") == 0;
    }
    json_decref(list);
    return told;
}

static void so_many_events_come_back_each_second(void **state)
{
    (void)state;
    enum { SECOND = 1000000, BURST = 100 };
    struct store s;
    store_open(&s);
    s.now = (int64_t)1000 * SECOND;
    check_int(told_of(&s, BURST), NOTES_AT_ONCE);
    check_int(told_of(&s, BURST), 0);
    s.now += SECOND;
    check_int(told_of(&s, BURST), NOTES_A_SECOND);
    s.now -= 5 * SECOND; /* another leader, whose clock is behind */
    check_int(told_of(&s, BURST), 0);
    s.now += 7 * SECOND;
    check_int(told_of(&s, BURST), 2 * NOTES_A_SECOND);
    s.now += (int64_t)3600 * SECOND;
    check_int(told_of(&s, BURST), NOTES_AT_ONCE);
    s.now -= (int64_t)3600 * SECOND; /* that clock was wrong */
    check_int(told_of(&s, BURST), 0);
    s.now += 60 * SECOND;
    check_int(told_of(&s, BURST), NOTES_AT_ONCE);
    store_close(&s);
}

/* Clients choose them, and people read them in one line. */
static void names_are_short_and_without_control_characters(void **state)
{
    (void)state;
#define TEN "0123456789"
#define FORTY TEN TEN TEN TEN
    static const struct {
        const char *name, *shown;
    } rows[] = {
        {"a\\tb\\u007fc\\u0085d", "a b c d"},
        {"\xc3\xa4\xe2\x82\xac\xc2\xa0.", "\xc3\xa4\xe2\x82\xac\xc2\xa0."},
        {FORTY "01234567", FORTY "01234567"},
        {FORTY "012345678", FORTY "01234567..."},
        {FORTY "0123456\xc3\xa4", FORTY "0123456\xc3\xa4"},
        {FORTY "0123456\xc3\xa4\xc3\xa4", FORTY "0123456\xc3\xa4..."},
    };
    struct store s;
    store_open(&s);
    for (unsigned i = 0; i < array_len(rows); i++) {
        char want[256];
        check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','name':'%s'}}", uuid(i),
                     rows[i].name));
        check(store_events(&s, NULL, NULL));
        json_t *list = read_events(&s, (struct meta_event_query){.limit = 1}, NULL);
        snprintf(want, sizeof(want), "Image \"%s\" was created.", rows[i].shown);
        check_str(json_str(json_array_get(list, 0), "text"), want);
        json_decref(list);
    }
    store_close(&s);
}

static void of_two_leaders_one_stores(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    make(&s, 1, "p");
    struct meta_view *v = view(&s);
    json_t *nothing = json_object(), *first = NULL, *second = NULL;
    check_ok(meta_events_command(s.m, v, NULL, nothing, s.now, &first));
    check_ok(meta_events_command(s.m, v, NULL, nothing, s.now, &second));
    meta_view_close(v);
    json_t *both[] = {first, second};
    for (size_t i = 0; i < 2; i++) {
        int code;
        char *text = json_dumps(both[i], 0);
        check_ok(store_apply(&s, ++s.next_id, text, &code));
        check_int(code, i == 0 ? 0 : TSR_EVERSION);
        free(text);
        json_decref(both[i]);
    }
    json_decref(nothing);
    check(!store_events(&s, NULL, NULL));
    json_t *list = read_events(&s, (struct meta_event_query){0}, NULL);
    check_int(json_array_size(list), 1);
    json_decref(list);
    store_close(&s);
}

/* Changes go on while the leader's command is on its way, and there are more than memory keeps. */
static void each_event_is_stored_once(void **state)
{
    (void)state;
    enum { ROUNDS = NOTES_MAX + 20 };
    struct store s;
    json_t *nothing = json_object(), *command, *event;
    size_t i;
    int code;
    store_open(&s);
    for (unsigned n = 0; n < ROUNDS; n++) {
        s.now += 1000000;
        make(&s, 2 * n, "p");
        struct meta_view *v = view(&s);
        check_ok(meta_events_command(s.m, v, NULL, nothing, s.now, &command));
        meta_view_close(v);
        make(&s, 2 * n + 1, "p");
        char *text = json_dumps(command, 0);
        check_ok(store_apply(&s, ++s.next_id, text, &code));
        check_ok(code);
        free(text);
        json_decref(command);
    }
    json_decref(nothing);
    check(store_events(&s, NULL, NULL));
    json_t *list =
        read_events(&s, (struct meta_event_query){.forward = true, .limit = 3 * ROUNDS}, NULL);
    check_int(json_array_size(list), 2 * ROUNDS);
    json_array_foreach(list, i, event)
    {
        check_int(json_int(event, "event", 0), i + 1);
        check_str(json_str(json_obj(event, "object"), "id"), uuid((unsigned)i));
    }
    json_decref(list);
    store_close(&s);
}

/* The rings replace their oldest rows, and pages go through both in order, either way. */
static void pages_are_whole(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    json_t *own = json_array();
    for (unsigned i = 0; i < 250; i++) {
        json_array_append_new(own, json_pack("{s:s,s:s}", "kind", "test", "text", "x"));
    }
    for (unsigned i = 0; i < 41; i++) { /* 10,250 of the cluster, and 41 of images */
        s.now += 1000000;
        make(&s, i, "p");
        check(store_events(&s, own, NULL));
    }
    json_decref(own);
    uint64_t next = 0, last = 10291;
    size_t count = 0;
    do {
        struct meta_event_query q = {.before = next, .limit = 333};
        json_t *list = read_events(&s, q, &next), *event;
        size_t i;
        json_array_foreach(list, i, event)
        {
            check((uint64_t)json_int(event, "event", 0) <= last);
            last = (uint64_t)json_int(event, "event", 0) - 1;
            count++;
        }
        json_decref(list);
    } while (next != 0);
    check_int(count, EVENT_ROWS + 41);
    json_t *list = read_events(
        &s, (struct meta_event_query){.forward = true, .after = 10288, .limit = 2}, &next);
    check_int(json_array_size(list), 2);
    check_int(json_int(json_array_get(list, 0), "event", 0), 10289);
    check_int(next, 10290);
    json_decref(list);
    store_close(&s);
}

static void memory_is_kept(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    json_t *memory = json_pack("{s:i}", "leader", 3);
    check(store_events(&s, NULL, memory));
    check(!store_events(&s, NULL, memory));
    struct meta_view *v = view(&s);
    json_t *kept = meta_events_memory(v);
    check(json_equal(kept, memory));
    check_int(meta_events_newest(v), 0);
    meta_view_close(v);
    json_decref(kept);
    json_decref(memory);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(commands_become_events), cmocka_unit_test(projects_see_their_images),
          cmocka_unit_test(a_change_has_its_values_and_its_step_among_the_versions),
          cmocka_unit_test(a_condition_in_front_of_a_change_is_no_event),
          cmocka_unit_test(bursts_are_counted),
          cmocka_unit_test(deletions_and_changes_of_readers_are_logged_in_any_burst),
          cmocka_unit_test(each_event_is_stored_once),
          cmocka_unit_test(so_many_events_come_back_each_second),
          cmocka_unit_test(names_are_short_and_without_control_characters),
          cmocka_unit_test(of_two_leaders_one_stores), cmocka_unit_test(pages_are_whole),
          cmocka_unit_test(memory_is_kept))
