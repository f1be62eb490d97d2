/* What a status warns of, by what the hosts tell: each cause gives its own warning and no other,
 * from its limit on, and none when it is over. */
#include "service.h"

/* "CODE: text", with a line for each. */
static const char *warned(void)
{
    static char text[4096];
    size_t size = 0, i;
    json_t *one;
    ask("status", "{}");
    check_ok(answered(1000));
    text[0] = '\0';
    json_array_foreach(json_arr(last.result, "warnings"), i, one)
    {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%s%s: %s", i > 0 ? "\n" : "",
                                 json_str_or(one, "code", "?"), json_str_or(one, "text", "?"));
        check(size < sizeof(text));
    }
    check_str(json_str(last.result, "health"), i == 0 ? "OK" : json_str(last.result, "health"));
    return text;
}

/* The remedy of that warning in the last status. */
static const char *remedy_for(const char *code, const char *host)
{
    size_t i;
    json_t *one;
    json_array_foreach(json_arr(last.result, "warnings"), i, one)
    {
        if (strcmp(json_str_or(one, "code", ""), code) == 0 &&
            strcmp(json_str_or(one, "host", ""), host) == 0) {
            return json_str_or(one, "remedy", "");
        }
    }
    return "";
}

static void told(uint64_t id, const char *members)
{
    char *text = quoted("{%s}", members);
    json_decref(w.hosts[id].told);
    w.hosts[id].told = json_parse(text, strlen(text));
    assert_non_null(w.hosts[id].told);
    free(text);
}

static void each_thing_that_a_host_tells_gives_its_warning(void **state)
{
    (void)state;
    static const struct {
        const char *told, *warning;
    } rows[] = {
        {"'available_bytes':107374182400", ""},
        {"'available_bytes':107374182399",
         "DISK_NEARFULL: host host2 has 102399 of 1024000 MiB left"},
        {"'disk':'gone','available_bytes':-1",
         "DISK_GONE: host host2: its image directory is not there, or another disk is in its "
         "place: it stores nothing until it is back"},
        {"'disk':'read-only','available_bytes':-1",
         "DISK_ERRORS: host host2: its image directory is read-only, or its disk fails: it stores "
         "nothing"},
        {"'disk':'gone','disks':[{'path':'/a','state':'missing','usable':false}]",
         "DISK_GONE: host host2: disk /a is missing"},
        {"'replicas_missing':1,'disks':[{'path':'/"
         "a','state':'hung','usable':false,'cause':'why','refetch_in_seconds':1},{}]",
         "DISK_ERRORS: host host2: disk /a is hung: why"},
        {"'disks':[{'path':'/a','free_bytes':1048575,'total_bytes':10485760},{'path':'/"
         "b','free_bytes':1048576,'total_bytes':10485760}]",
         "DISK_NEARFULL: host host2: disk /a has 0 of 10 MiB left"},
        {"'disks':[{'free_bytes':0,'total_bytes':99,'takes_chunks':false},7]", ""},
        {"'disk_full':'log','available_bytes':5",
         "DISK_FULL: host host2 has no room for its log: it accepts no changes"},
        {"'disk_full':'log','replicas_missing':1",
         "DISK_FULL: host host2 has no room for its log: it accepts no changes"},
        {"'disk_full':'log','no_inodes':true",
         "DISK_FULL: the disk of host host2 has no free inodes (df -i): too many files are on it, "
         "and the host accepts no changes"},
        {"'map_used':838860799,'map_bytes':1048576000", ""},
        {"'map_used':838860800,'map_bytes':1048576000",
         "DISK_FULL: the metadata store of host host2 uses 800 of 1000 MiB: no new images"},
        {"'replicas_missing':1", "REPLICAS_LOW: host host2 is still fetching 1 replica"},
        {"'replicas_missing':2,'replicas_no_room':1",
         "REPLICAS_LOW: host host2 is still fetching 2 replicas, but lacks the room to finish"},
        {"'replicas_missing':3,'replicas_moving':3", ""},
        {"'replicas_missing':3,'replicas_moving':2",
         "REPLICAS_LOW: host host2 is still fetching 1 replica"},
        {"'replicas_missing':3,'replicas_moving':3,'replicas_no_room':1",
         "REPLICAS_LOW: host host2 is still fetching 3 replicas, but lacks the room to finish"},
        {"'damage':'LOG_DAMAGED','damage_reason':'a bit'", "LOG_DAMAGED: host host2: a bit"},
        {"'damage':'STATE_DAMAGED'", "STATE_DAMAGED: host host2: rebuilt"},
        {"'damaged_records':1",
         "STATE_DAMAGED: host host2 found damaged records in its metadata store"},
        {"'bad_chunks':1",
         "CHUNK_BAD: host host2 has quarantined damaged chunks: 1 since its start, the last one "
         "within a day"},
        {"'bad_chunks':1,'bad_chunks_old':true", ""},
        {"'sync_ms':249", ""},
        {"'sync_ms':250", "FSYNC_SLOW: writes to the log of host host2 take 250 ms"},
        {"'notices':[{'code':'CERT_INVALID','text':'too old'}]", "CERT_INVALID: too old"},
        {"'notices':[{'code':'CERT_INVALID'},{'text':'x'},7]", ""},
        {"'data_lost':1,'data_lost_names':['no name',5]",
         "DATA_LOST: more images are damaged in the same way, at least 6 in all"},
    };
    unsigned wrong = 0;
    service_open(3, 3);
    for (size_t i = 0; i < array_len(rows); i++) {
        told(2, rows[i].told);
        passes(1000);
        const char *have = warned();
        if (strcmp(have, rows[i].warning) != 0) {
            print_error("%s:\n have %s\n want %s\n", rows[i].told, have, rows[i].warning);
            wrong++;
        }
        told(2, "");
        passes(1000);
        check_str(warned(), "");
    }
    check_int(wrong, 0);
    service_close();
}

static void this_host_tells_of_its_own_disks(void **state)
{
    (void)state;
    service_open(3, 3);
    w.disk.disk_bad_ms = sim_now_ms(w.sim);
    w.disk.disk = CHUNK_DISK_GONE;
    passes(1000);
    check(strstr(warned(), "DISK_GONE: host host1: ") == warned());
    w.disk.disk = CHUNK_DISK_FINE;
    w.disk.disk_bad_ms = 0;
    w.disk.bad_count = 1;
    passes(1000);
    check_str(warned(),
              "CHUNK_BAD: host host1 has quarantined damaged chunks: 1 since its start, the last "
              "one within a day");
    w.disk.bad_count = 0;
    w.replicas.missing = 4;
    passes(1000);
    check_str(warned(), "REPLICAS_LOW: host host1 is still fetching 4 replicas");
    w.replicas.missing = 0;
    w.group.store_full = true;
    passes(1000);
    check_str(warned(),
              "DISK_FULL: host host1 has no room for its metadata store: it accepts no changes");
    w.group.store_full = false;
    snprintf(w.notice, sizeof(w.notice), "a notice");
    passes(1000);
    check_str(warned(), "CERT_INVALID: a notice");
    service_close();
}

static void a_silent_host_is_suspect_and_then_down(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[3].silent = true;
    passes(SUSPECT_MS - 2 * BEAT_MS);
    check_str(warned(), "");
    passes(4 * BEAT_MS);
    check_str(warned(), "HOST_DOWN: host host3 is suspect\n"
                        "QUORUM_AT_RISK: the cluster loses quorum if one more voter fails");
    check_int(applied("host.state"), 0);
    passes(DOWN_MS - SUSPECT_MS + BEAT_MS);
    check_str(warned(), "HOST_DOWN: host host3 is down\n"
                        "QUORUM_AT_RISK: the cluster loses quorum if one more voter fails");
    check_int(applied("host.state"), 1);
    w.hosts[3].silent = false;
    passes(1000);
    check_str(warned(), "");
    check_int(applied("host.state"), 2);
    service_close();
}

static void a_host_that_is_off_is_not_said_to_fetch(void **state)
{
    (void)state;
    service_open(3, 3);
    told(3, "'replicas_missing':5,'replicas_moving':3");
    passes(1000);
    w.hosts[3].silent = true;
    passes(DOWN_MS + 1000);
    check_str(warned(), "HOST_DOWN: host host3 is down\n"
                        "REPLICAS_LOW: host host3 lacked 2 replicas when it last reported\n"
                        "QUORUM_AT_RISK: the cluster loses quorum if one more voter fails");
    check_str(remedy_for("REPLICAS_LOW", "host3"),
              "This follows from HOST_DOWN of host3, so mend that first.");
    service_close();
}

/* No other warning says that the image is in one zone until the move has ended. */
static void a_move_into_a_missing_zone_still_warns(void **state)
{
    (void)state;
    service_open(3, 3);
    w.o.replicas = 2;
    cluster_reconfigure(w.c, &w.o);
    check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'zone':'b'}}"));
    image_on(1, 1, "[1,2]");
    told(3, "'replicas_missing':1,'replicas_moving':1");
    passes(35000);
    check(strstr(warned(), "REPLICAS_LOW: host host3 is still fetching 1 replica") != NULL);
    service_close();
}

/* Asks for a plan, and returns what it says of the first host that it leaves out. */
static const char *left_out(void)
{
    passes(DOWN_MS + 1000);
    ask("rebalance.show", "{}");
    check_ok(answered(9000));
    return json_str_or(json_array_get(json_arr(last.result, "left_out"), 0), "text", "");
}

static void a_rebalance_names_the_hosts_that_it_leaves_out(void **state)
{
    (void)state;
    service_open(3, 3);
    check_str(left_out(), "");
    told(3, "'available_bytes':1000");
    check_str(left_out(), "Host host3 is left out, because it has no room.");
    told(3, "'disk':'gone'");
    check_str(left_out(), "Host host3 is left out, because it has no working disk.");
    told(3, "");
    w.hosts[3].silent = true;
    check_str(left_out(), "Host host3 is left out, because it is down.");
    check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'maintenance':true}}"));
    check_str(left_out(), "Host host3 is left out, because it is down and is in maintenance.");
    w.hosts[3].silent = false;
    check_str(left_out(), "Host host3 is left out, because it is in maintenance.");
    check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'maintenance':false,'drain':true}}"));
    check_str(left_out(), "Host host3 is left out, because it is being drained.");
    service_close();
}

static void a_host_whose_api_answers_is_not_to_be_started(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[3].silent = true;
    passes(2 * DOWN_MS);
    check(strstr(warned(), "HOST_DOWN: host host3 is down") != NULL);
    check(strstr(remedy_for("HOST_DOWN", "host3"), "seems to run") != NULL);
    w.unreached = 1 << 3;
    passes(DOWN_MS);
    (void)warned();
    check(strstr(remedy_for("HOST_DOWN", "host3"), "Start ") != NULL);
    service_close();
}

static void a_witness_that_is_down_is_told_as_such(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'roles':['witness']}}"));
    passes(1000);
    check_str(warned(), "FEW_IMAGE_HOSTS: 2 image hosts for 3 wanted replicas");
    w.hosts[3].silent = true;
    passes(DOWN_MS + 1000);
    check(strstr(warned(), "WITNESS_DOWN: host host3 is down\n") == warned());
    service_close();
}

static void two_voters_are_told_and_one_or_three_are_not(void **state)
{
    (void)state;
    service_open(2, 2);
    check_str(warned(), "EVEN_VOTERS: 2 voters: changes stop if one of them crashes");
    service_close();
    service_open(1, 1);
    check_str(warned(), "");
    service_close();
}

static void uploads_that_too_few_hosts_have_room_for_are_told(void **state)
{
    (void)state;
    service_open(3, 3);
    /* The largest image is that of the second-best disk, less 64 MiB. */
    told(2, "'available_bytes':1140850688,'total_bytes':11408506880"); /* 1 GiB and 64 MiB */
    told(3, "'available_bytes':0,'total_bytes':0");
    passes(1000);
    check_str(warned(), "");
    told(2, "'available_bytes':1140850687,'total_bytes':11408506870");
    passes(1000);
    check_str(warned(), "DISK_NEARFULL: images of more than 1023 MiB cannot be uploaded: they need "
                        "room on 2 hosts, and there is room on 1");
    service_close();
}

/* A tenth of the disk is enough. The room of a witness does not count. */
static void room_for_uploads_is_judged_by_the_hosts_that_take_them(void **state)
{
    (void)state;
    enum { MIB = 1 << 20 };
    static const struct {
        int64_t room, total;
        bool warned;
    } rows[] = {{100, 1000, false}, {100, 1001, true}, {0, 0, false}};
    service_open(4, 3);
    check_ok(run(&w.s, "{'op':'host.update','id':4,'set':{'roles':['witness']}}"));
    for (size_t i = 0; i < array_len(rows); i++) {
        char text[100];
        (void)snprintf(text, sizeof(text), "'available_bytes':%lld,'total_bytes':%lld",
                       (long long)(rows[i].room + 64) * MIB, (long long)rows[i].total * MIB);
        told(2, text);
        told(3, "'available_bytes':0,'total_bytes':0");
        passes(1000);
        const char *found = strstr(warned(), "images of more than");
        check_str(found != NULL ? found : "none",
                  rows[i].warned ? "images of more than 100 MiB cannot be uploaded: they need room "
                                   "on 2 hosts, and there is room on 1"
                                 : "none");
    }
    service_close();
}

static void clocks_that_differ_are_told_by_how_much(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[2].clock_us = 2000500;
    passes(1000);
    check_str(warned(), "");
    w.hosts[2].clock_us = 3450000;
    passes(1000);
    check_str(warned(), "CLOCK_SKEW: the clock of host host2 is 3.4 s ahead of the others'");
    w.hosts[2].clock_us = -60000000;
    passes(1000);
    check_str(warned(), "CLOCK_SKEW: the clock of host host2 is 60.0 s behind the others'");
    w.hosts[2].clock_us = 0;
    passes(1000);
    check_str(warned(), "");
    check_int(w.clock_us, 0);
    service_close();
}

static void this_host_goes_by_the_clock_that_most_show(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[2].clock_us = w.hosts[3].clock_us = 3600 * 1000000ll;
    passes(BEAT_MS);
    /* From now on their clocks are seen from a corrected one. */
    check(llabs(w.clock_us - 3600 * 1000000ll) < 1000000);
    w.hosts[2].clock_us = w.hosts[3].clock_us = 0;
    passes(2000);
    check(llabs(w.clock_us - 3600 * 1000000ll) < 1000000);
    service_close();
}

static void a_certificate_is_told_thirty_days_before_its_end(void **state)
{
    (void)state;
    enum { DAY = 86400 };
    char text[64];
    service_open(3, 3);
    int64_t now = loop_wall_us(w.loop) / 1000000;
    snprintf(text, sizeof(text), "'cert_expires_at':%lld", (long long)now + 30 * DAY + 60);
    told(2, text);
    passes(1000);
    check_str(warned(), "");
    snprintf(text, sizeof(text), "'cert_expires_at':%lld", (long long)now + 30 * DAY - 60);
    told(2, text);
    passes(1000);
    check_str(warned(),
              "CERT_EXPIRES: host host2: its certificate expires in 29 days, and could not "
              "be renewed: its log says why");
    snprintf(text, sizeof(text), "'cert_expires_at':%lld", (long long)now - 3 * DAY - 60);
    told(2, text);
    passes(1000);
    check_str(warned(),
              "CERT_EXPIRES: host host2: its certificate expired 3 days ago, and could not "
              "be renewed: its log says why");
    told(2, "");
    cluster_certificate(w.c, now + DAY + 60, w.o.ca_fingerprint);
    passes(1000);
    check(strstr(warned(), "CERT_EXPIRES: host host1: its certificate expires in 1 day") ==
          warned());
    service_close();
}

static void a_host_that_applies_nothing_is_slow(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[2].stays_at = w.s.index;
    passes(10000);
    check_str(warned(), ""); /* there was nothing to apply */
    create(&w.s, uuid(1));
    passes(2500);
    check_str(warned(), "");
    passes(5000);
    check_str(warned(), "HOST_SLOW: host host2 answers, but is more than 3 s behind");
    w.hosts[2].stays_at = 0;
    passes(1000);
    check_str(warned(), "");
    service_close();
}

static void a_host_whose_api_most_cannot_reach_is_told(void **state)
{
    (void)state;
    service_open(3, 3);
    w.unreached = 1 << 2;
    passes(5000);
    check_str(warned(), ""); /* one host alone says so */
    told(3, "'unreached':[2]");
    passes(4000);
    check_str(warned(), "API_UNREACHABLE: the other hosts cannot connect to the API of host host2");
    told(2, "'serving':true"); /* its link is merely full */
    passes(1000);
    check_str(warned(), "");
    told(2, "'serving':false");
    passes(4000);
    check_str(warned(), "API_UNREACHABLE: the other hosts cannot connect to the API of host host2");
    w.unreached = 0;
    passes(2000);
    check_str(warned(), "");
    w.unreached = 1 << 2;
    passes(1000); /* once is not three times in a row */
    check_str(warned(), "");
    w.unreached = 1 << 2 | 1 << 3;
    told(2, "'unreached':[1,3]");
    told(3, "'unreached':[1,2]");
    passes(5000);
    check_str(warned(), ""); /* all of them: it is the network */
    service_close();
}

static void a_port_that_hosts_cannot_reach_is_told_with_their_names(void **state)
{
    (void)state;
    service_open(3, 3);
    told(2, "'unreached_ports':[{'host':3,'port':'data'}]");
    passes(1000);
    check_str(warned(), "PORT_BLOCKED: host host3 runs, but host2 cannot connect to it at h3:9293");
    told(3, "'unreached_ports':[{'host':1,'port':'consensus'}]");
    told(2, "'unreached_ports':[{'host':1,'port':'consensus'}]");
    passes(1000);
    check_str(warned(),
              "PORT_BLOCKED: host host1 runs, but host2, host3 cannot connect to it at h1:9294");
    told(2, "");
    told(3, "");
    passes(1000);
    check_str(warned(), "");
    service_close();
}

static void settings_that_differ_from_the_leaders_are_told(void **state)
{
    (void)state;
    service_open(3, 3);
    told(2, "'settings':{'replicas':'2'}");
    passes(1000);
    check_str(warned(), ""); /* the leader tells none */
    struct cluster_options o = w.o;
    o.settings = json_pack("{s:s}", "replicas", "3");
    cluster_reconfigure(w.c, &o);
    passes(1000);
    check_str(warned(), "SETTINGS_DIFFER: host host2 and the leader, host host1, have different "
                        "settings: replicas");
    told(2, "'settings':{'replicas':'3'}");
    passes(1000);
    check_str(warned(), "");
    service_close();
}

static void four_leaders_within_ten_minutes_are_too_many(void **state)
{
    (void)state;
    service_open(3, 3); /* the first */
    for (unsigned n = 0; n < 2; n++) {
        leads(true);
        passes(1000);
    }
    check_str(warned(), "");
    leads(true);
    passes(1000);
    check_str(warned(), "LEADER_FLAPPING: more than 3 changes of leader within 10 minutes");
    sim_run_for(w.sim, 590000);
    passes(1000);
    check(strstr(warned(), "LEADER_FLAPPING") != NULL);
    sim_run_for(w.sim, 10000);
    passes(1000);
    check_str(warned(), "");
    service_close();
}

/* An operator who restarts hosts is not told to look for an overloaded one. */
static void the_end_of_a_leader_explains_a_change(void **state)
{
    (void)state;
    service_open(3, 3); /* the first */
    for (unsigned n = 0; n < 2; n++) {
        leads(false);
        passes(1000);
        leads(true);
        passes(1000);
    }
    check(strstr(warned(), "LEADER_FLAPPING") != NULL);
    w.hosts[2].silent = true; /* which led twice */
    passes(2 * DOWN_MS);
    check(strstr(warned(), "HOST_DOWN: host host2") != NULL);
    check(strstr(warned(), "LEADER_FLAPPING") == NULL);
    service_close();
}

/* Images whose data no host has are named, five at most. */
static void lost_data_is_told_by_the_images_that_have_it(void **state)
{
    (void)state;
    char sum[129];
    service_open(3, 3);
    memset(sum, 'a', 128);
    sum[128] = 0;
    for (unsigned n = 1; n <= 6; n++) {
        check_ok(run(&w.s,
                     "{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                     "'container_format':'bare','name':'%s'}}",
                     uuid(n), n == 1 ? "two\\nlines" : "x"));
        check_ok(run(&w.s,
                     "{'op':'image.saving','id':'%s','session':'%032u','host':1,"
                     "'kind':'upload'}",
                     uuid(n), n));
        check_ok(run(&w.s,
                     "{'op':'image.activate','id':'%s','session':'%032u','manifest':'%s',"
                     "'size':5,'virtual_size':5,'checksum':'%.32s','os_hash_algo':'sha512',"
                     "'os_hash_value':'%s','replicas':[1,2,3],'placement':[1,2,3],"
                     "'write_replicas':1}",
                     uuid(n), n, n == 1 ? MANIFEST_A : MANIFEST_B, sum, sum));
    }
    w.lost_count = 1;
    memset(w.lost[0].bytes, 0xaa, 32);
    told(2, "'data_lost':1,'data_lost_names':['" MANIFEST_A "']"); /* the same */
    passes(1000);
    check_str(warned(), "DATA_LOST: image 00000000-0000-4000-8000-000000000001 (two lines) is "
                        "damaged: no host has all of its data");
    told(2, "'data_lost':2,'data_lost_names':['" MANIFEST_A "','" MANIFEST_B "']");
    passes(1000);
    warned();
    check_int(json_array_size(json_arr(last.result, "warnings")), 6);
    check_str(json_str(json_array_get(json_arr(last.result, "warnings"), 5), "text"),
              "more images are damaged in the same way, at least 6 in all");
    service_close();
}

static void a_host_without_a_leader_says_so_when_it_had_time_to_find_one(void **state)
{
    (void)state;
    service_open(3, 3);
    w.no_majority = true;
    w.group.ready = false;
    leads(false);
    w.group.leader = 0;
    w.hosts[2].silent = w.hosts[3].silent = true;
    passes(1000);
    check(strstr(warned(),
                 "NO_QUORUM: no majority of voters can be reached: changes are refused") != NULL);
    check_str(json_str(last.result, "health"), "ERROR");
    check(json_int(last.result, "stale_seconds", 0) == 1);
    check(json_is_null(json_object_get(last.result, "leader")));
    service_close();
}

/* Host 1 stops and starts again. Its records are of a time when it and host 3 were down. */
static void starts_with_old_records(void)
{
    bool closed = false;
    cluster_close(w.c, service_closed, &closed);
    sim_run_for(w.sim, 20000);
    check(closed);
    check_ok(run(&w.s, "{'op':'host.state','id':1,'state':'down'}"));
    check_ok(run(&w.s, "{'op':'host.state','id':3,'state':'down'}"));
    w.group.state = CONSENSUS_FOLLOWER;
    w.group.leader = 0;
    w.group.ready = false;
    w.group.contact_ms = 0;
    w.no_majority = true;
    memset(&w.peers, 0, sizeof(w.peers));
    check_ok(cluster_new(&w.o, &w.c));
    cluster_start(w.c);
}

static void a_host_that_starts_does_not_judge_the_others_or_itself(void **state)
{
    (void)state;
    service_open(3, 3);
    w.unreached = 1 << 3;
    starts_with_old_records();
    passes(BEAT_MS);
    check_str(warned(), "STARTING: this host was started a moment ago and is looking for the "
                        "leader");
    w.group.ready = true;
    w.no_majority = false;
    leads(false);
    passes(BEAT_MS); /* host 2 leads, and has not heard from this host yet */
    check_str(warned(), "HOST_DOWN: host host3 is down\n"
                        "QUORUM_AT_RISK: the cluster loses quorum if one more voter fails");
    passes(3 * DOWN_MS); /* and never does */
    check(strstr(warned(), "HOST_DOWN: host host1 is down\n") != NULL);
    check(strstr(remedy_for("HOST_DOWN", "host1"), "This host runs") != NULL);
    check(strstr(remedy_for("HOST_DOWN", "host3"), "Start ") != NULL);
    service_close();
}

static void a_host_that_was_removed_says_only_that(void **state)
{
    (void)state;
    service_open(3, 3);
    told(2, "'damage':'HOST_TWICE','damage_reason':'a copy'"); /* known from before */
    passes(1000);
    check_str(warned(), "HOST_TWICE: host host2: a copy");
    leads(false);
    passes(1000);
    check_str(warned(), "HOST_TWICE: host host2: a copy");
    w.report_code = TSR_EFORBIDDEN;
    passes(1000);
    check_str(warned(), "HOST_REMOVED: this host was removed, or has the disk of an earlier "
                        "incarnation: run `tessera host reset` and join again");
    w.report_code = 0;
    passes(1000);
    check_str(warned(), "HOST_TWICE: host host2: a copy");
    service_close();
}

/* A restore erases the addresses of the other hosts. */
static void a_host_without_an_address_does_not_seem_to_run(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[3].silent = true;
    passes(2 * DOWN_MS);
    check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'api_url':null}}"));
    passes(DOWN_MS);
    check(strstr(warned(), "HOST_DOWN: host host3 is down") != NULL);
    check(strstr(remedy_for("HOST_DOWN", "host3"), "seems to run") == NULL);
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_host_without_an_address_does_not_seem_to_run),
          cmocka_unit_test(each_thing_that_a_host_tells_gives_its_warning),
          cmocka_unit_test(this_host_tells_of_its_own_disks),
          cmocka_unit_test(a_silent_host_is_suspect_and_then_down),
          cmocka_unit_test(a_host_that_is_off_is_not_said_to_fetch),
          cmocka_unit_test(a_move_into_a_missing_zone_still_warns),
          cmocka_unit_test(a_rebalance_names_the_hosts_that_it_leaves_out),
          cmocka_unit_test(a_host_whose_api_answers_is_not_to_be_started),
          cmocka_unit_test(a_witness_that_is_down_is_told_as_such),
          cmocka_unit_test(two_voters_are_told_and_one_or_three_are_not),
          cmocka_unit_test(uploads_that_too_few_hosts_have_room_for_are_told),
          cmocka_unit_test(room_for_uploads_is_judged_by_the_hosts_that_take_them),
          cmocka_unit_test(clocks_that_differ_are_told_by_how_much),
          cmocka_unit_test(this_host_goes_by_the_clock_that_most_show),
          cmocka_unit_test(a_certificate_is_told_thirty_days_before_its_end),
          cmocka_unit_test(a_host_that_applies_nothing_is_slow),
          cmocka_unit_test(a_host_whose_api_most_cannot_reach_is_told),
          cmocka_unit_test(a_port_that_hosts_cannot_reach_is_told_with_their_names),
          cmocka_unit_test(settings_that_differ_from_the_leaders_are_told),
          cmocka_unit_test(four_leaders_within_ten_minutes_are_too_many),
          cmocka_unit_test(the_end_of_a_leader_explains_a_change),
          cmocka_unit_test(lost_data_is_told_by_the_images_that_have_it),
          cmocka_unit_test(a_host_without_a_leader_says_so_when_it_had_time_to_find_one),
          cmocka_unit_test(a_host_that_starts_does_not_judge_the_others_or_itself),
          cmocka_unit_test(a_host_that_was_removed_says_only_that))
