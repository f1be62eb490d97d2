/* What the owner of an image is told about its data, while its hosts report, stop and return. */
#include "service.h"

#include "tessera/cluster/data_faults.h"

#define MANIFEST_1 "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa00000001"
#define LOST "'data_lost':1,'data_lost_names':['" MANIFEST_1 "']"

static bool more_lost;

static void reports(uint64_t id, const char *members)
{
    char *text = quoted("{%s}", members);
    json_decref(w.hosts[id].told);
    w.hosts[id].told = json_parse(text, strlen(text));
    free(text);
    passes(1000);
}

static void stops(uint64_t id)
{
    w.hosts[id].silent = true;
    passes(DOWN_MS + 1000);
}

static enum data_fault fault_of(unsigned image)
{
    struct data_faults faults;
    struct meta_view *view = NULL;
    struct meta_text record;
    char id[UUID_TEXT + 1];
    ask("data.faults", "{}");
    check_ok(answered(1000));
    data_faults_read(&faults, last.result);
    check_ok(meta_view_open(w.o.meta, &view));
    check_ok(meta_image_text(view, uuid(image), &record));
    enum data_fault fault = data_faults_judge(&faults, &record, id);
    meta_view_close(view);
    check(fault != DATA_FAULT_UNAVAILABLE || faults.some_unavailable);
    more_lost = faults.more_lost;
    data_faults_free(&faults);
    return fault;
}

static void open_with_two_images(void)
{
    service_open(5, 5);
    w.o.replicas = 2;
    cluster_reconfigure(w.c, &w.o);
    image_on(1, 1, "[2,3]");
    image_on(2, 1, "[1,2]");
    passes(1000);
}

static void an_image_is_unavailable_while_all_its_hosts_are_down(void **state)
{
    (void)state;
    open_with_two_images();
    stops(2);
    check_int(fault_of(1), DATA_FAULT_NONE);
    check(!json_bool(last.result, "some_unavailable", true));
    stops(3);
    check_int(fault_of(1), DATA_FAULT_UNAVAILABLE);
    check_int(fault_of(2), DATA_FAULT_NONE);
    w.hosts[3].silent = false;
    passes(2000);
    check_int(fault_of(1), DATA_FAULT_NONE);
    service_close();
}

static void a_lost_image_stays_lost_when_its_hosts_stop(void **state)
{
    (void)state;
    open_with_two_images();
    reports(2, LOST);
    check_int(fault_of(1), DATA_FAULT_LOST);
    check_int(fault_of(2), DATA_FAULT_NONE);
    stops(3); /* it has not noticed the damage itself */
    check_int(fault_of(1), DATA_FAULT_LOST);
    w.hosts[3].silent = false;
    reports(3, LOST);
    stops(2);
    check_int(fault_of(1), DATA_FAULT_LOST);
    stops(3);
    check_int(fault_of(1), DATA_FAULT_LOST);
    service_close();
}

static void the_old_report_of_a_host_that_is_down_does_not_outlast_a_repair(void **state)
{
    (void)state;
    open_with_two_images();
    reports(2, LOST);
    reports(3, LOST);
    stops(3);
    reports(2, "");
    check_int(fault_of(1), DATA_FAULT_NONE);
    stops(2);
    check_int(fault_of(1), DATA_FAULT_UNAVAILABLE);
    service_close();
}

static void data_is_not_called_lost_while_a_disk_cannot_be_read(void **state)
{
    (void)state;
    open_with_two_images();
    reports(2, "'data_lost':70,'data_lost_names':['" MANIFEST_1 "']");
    check_int(fault_of(1), DATA_FAULT_LOST);
    check(more_lost);
    reports(4, "'disks':[{'path':'/b','id':'1','usable':false,'state':'missing'}]");
    check_int(fault_of(1), DATA_FAULT_UNAVAILABLE);
    check(!more_lost);
    service_close();
}

TEST_MAIN(cmocka_unit_test(an_image_is_unavailable_while_all_its_hosts_are_down),
          cmocka_unit_test(a_lost_image_stays_lost_when_its_hosts_stop),
          cmocka_unit_test(the_old_report_of_a_host_that_is_down_does_not_outlast_a_repair),
          cmocka_unit_test(data_is_not_called_lost_while_a_disk_cannot_be_read))
