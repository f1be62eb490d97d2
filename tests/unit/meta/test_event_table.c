/* What operators read about a command: one event, or none. */
#include "event_store.h"

#define GENERATION(fields)                                                                         \
    "{'op':'dir.put','kind':'generation','id':'current','value':{'generations':[{'host':9," fields \
    "}]}}"

static const struct {
    const char *command, *kind, *text; /* NULL: there is no event */
} rows[] = {
    {"{'op':'host.add','name':'h1','roles':['image'],'api_url':'u','peer_address':'p',"
     "'raft_address':'r','version':'1'}",
     "host.joined", "Host h1 joined the cluster."},
    {"{'op':'host.update','id':1,'set':{'peer_address':'q'}}", "host.address_changed",
     "Host h1 now has the address q."},
    {"{'op':'host.update','id':1,'set':{'api_url':'v'}}", "host.address_changed",
     "Host h1 now has the address v."},
    {"{'op':'host.update','id':1,'set':{'version':'2'}}", "host.version_changed",
     "Host h1 now runs version 2 instead of 1."},
    {"{'op':'host.update','id':1,'set':{'certificates':{'host':'a'}}}", NULL, NULL},
    {"{'op':'host.update','id':1,'set':{'certificates':{'host':'b'}}}", "host.certificate_renewed",
     "Host h1 has a new certificate."},
    {"{'op':'host.update','id':1,'set':{'drain':true}}", "host.drain_started",
     "Host h1 is being drained."},
    {"{'op':'host.update','id':1,'set':{'drain':false,'drain_paused':true}}", "host.drain_paused",
     "The drain of host h1 was paused."},
    {"{'op':'host.update','id':1,'set':{'drain':true,'drain_paused':false}}", "host.drain_started",
     "Host h1 is being drained."},
    {"{'op':'host.update','id':1,'set':{'drain':false}}", "host.drain_ended",
     "Host h1 is no longer being drained."},
    {"{'op':'host.update','id':1,'set':{'maintenance':true}}", "host.maintenance_started",
     "Host h1 is in maintenance: its replicas are not rebuilt elsewhere."},
    {"{'op':'host.update','id':1,'set':{'maintenance':false}}", "host.maintenance_ended",
     "Host h1 is no longer in maintenance."},
    {"{'op':'endpoint.grant','host':1,'epoch':1,'reason':'it leads'}", "endpoint.moved",
     "The admin endpoint is now host h1: it leads."},
    {"{'op':'endpoint.grant','host':1,'epoch':2,'reason':'again'}", NULL, NULL},
    {"{'op':'setting.put','name':'x','value':3}", "setting.changed",
     "Setting x is now 3 for all hosts, instead of the value in their settings files."},
    {"{'op':'setting.put','name':'x','value':3}", NULL, NULL},
    {"{'op':'setting.put','name':'x','value':null}", "setting.changed",
     "Setting x was cleared, so the hosts' settings files apply again, instead of 3."},
    {"{'op':'setting.put','name':'delete_delay','value':950400}", "setting.changed",
     "Setting delete_delay is now 11d for all hosts, instead of 0."},
    {"{'op':'setting.put','name':'delete_delay','value':90}", "setting.changed",
     "Setting delete_delay is now 90s for all hosts, instead of 11d."},
    {"{'op':'setting.put','name':'delete_delay','value':null}", "setting.changed",
     "Setting delete_delay was cleared, so it is 0 again, instead of 90s."},
    {"{'op':'setting.put','name':'compress_images','value':true}", "setting.changed",
     "Setting compress_images is now yes for all hosts, instead of no."},

    {"{'op':'dir.put','kind':'user','id':'u','value':{'name':'ann','password':'1'}}",
     "user.created", "User ann was created."},
    {"{'op':'dir.put','kind':'user','id':'u','value':{'name':'ann','password':'1'}}", NULL, NULL},
    {"{'op':'dir.put','kind':'user','id':'u','value':{'name':'ann','password':'2'}}",
     "user.password_changed", "User ann has a new password."},
    {"{'op':'dir.put','kind':'user','id':'u','value':{'name':'ann'}}", "user.password_changed",
     "User ann no longer has a password."},
    {"{'op':'dir.put','kind':'user','id':'u','value':{'name':'ann','password':'2'}}",
     "user.password_changed", "User ann has a new password."},
    {"{'op':'dir.put','kind':'user','id':'u','value':{'name':'ann','password':'2',"
     "'enabled':false}}",
     "user.disabled", "User ann was disabled."},
    {"{'op':'dir.put','kind':'user','id':'u','value':{'name':'ann','password':'2',"
     "'enabled':true}}",
     "user.enabled", "User ann was enabled."},
    {"{'op':'dir.put','kind':'user','id':'u','value':{'name':'eve','password':'2',"
     "'enabled':true}}",
     "user.changed", "User eve was changed."},
    {"{'op':'dir.put','kind':'project','id':'p','value':{'name':'demo'}}", "project.created",
     "Project demo was created."},
    {"{'op':'dir.put','kind':'role','id':'r','value':{'name':'member'}}", "role.created",
     "Role member was created."},
    {"{'op':'dir.put','kind':'assignment','id':'1','value':{'user_id':'u','role_id':'r',"
     "'project_id':'p'}}",
     "role.assigned", "User eve got the role member on project demo."},
    {"{'op':'dir.put','kind':'assignment','id':'1','value':{'user_id':'u','role_id':'r',"
     "'project_id':'p'}}",
     NULL, NULL},
    {"{'op':'dir.delete','kind':'assignment','id':'1'}", "role.revoked",
     "User eve lost the role member on project demo."},
    {"{'op':'dir.put','kind':'assignment','id':'2','value':{'user_id':'v','role_id':'r',"
     "'domain_id':'d'}}",
     "role.assigned", "User v got the role member on domain d."},
    {"{'op':'dir.put','kind':'assignment','id':'3','value':{'user_id':'u','role_id':'r'}}",
     "role.assigned", "User eve got the role member on the cluster."},
    {"{'op':'dir.delete','kind':'user','id':'u'}", "user.deleted", "User eve was deleted."},
    {"{'op':'dir.put','kind':'quota','id':'p','value':{'image_count_total':1}}", "quota.changed",
     "The quotas of project demo were changed: image_count_total from the default to 1."},
    {"{'op':'dir.put','kind':'quota','id':'p','value':{'image_count_total':1,'version':2}}", NULL,
     NULL},
    {"{'op':'dir.put','kind':'quota','id':'p','value':{'image_count_total':-1,"
     "'image_size_total':51200}}",
     "quota.changed",
     "The quotas of project demo were changed: image_size_total from the default to 50GiB, "
     "image_count_total from 1 to no limit."},
    {"{'op':'dir.put','kind':'quota','id':'*','value':{'user_storage_quota':2048}}",
     "quota.changed", "The default quotas were changed: user_storage_quota from no limit to 2KiB."},
    {"{'op':'dir.delete','kind':'quota','id':'*'}", "quota.changed",
     "The default quotas were changed: user_storage_quota from 2KiB to no limit."},
    {"{'op':'dir.put','kind':'appcred','id':'a','value':{'name':'ci'}}", "credential.created",
     "The application credential ci was created."},

    {"{'op':'dir.put','kind':'join_token','id':'t','value':{}}", "token.created",
     "A join token was created."},
    {"{'op':'dir.delete','kind':'join_token','id':'t'}", NULL, NULL},
    {"{'op':'dir.put','kind':'scrub','id':'s','value':{}}", "scrub.started",
     "A scrub was started on all hosts."},
    {"{'op':'dir.put','kind':'job','id':'rebalance','value':{'state':'running'}}",
     "rebalance.started", "A rebalance was started."},
    {"{'op':'dir.put','kind':'job','id':'rebalance','value':{'state':'paused'}}",
     "rebalance.paused", "The rebalance was paused."},
    {"{'op':'dir.put','kind':'job','id':'rebalance','value':{'state':'done'}}", "rebalance.ended",
     "The rebalance is complete."},
    {"{'op':'dir.put','kind':'job','id':'rebalance','value':{'state':'canceled'}}",
     "rebalance.canceled", "The rebalance was canceled."},
    {"{'op':'dir.put','kind':'orphans','id':'keep','value':{}}", NULL, NULL},
    {"{'op':'dir.put','kind':'orphans','id':'host-2','value':{}}", NULL, NULL},
    {"{'op':'dir.delete','kind':'orphans','id':'host-2'}", NULL, NULL},
    {"{'op':'dir.put','kind':'orphans','id':'removed','value':{}}", "orphans.removed",
     "The hosts were told to delete orphaned data."},
    {"{'op':'dir.delete','kind':'orphans','id':'keep'}", "orphans.removed",
     "The hosts were told to delete orphaned data."},
    {"{'op':'dir.put','kind':'restored','id':'r','value':{}}", "backup.restored",
     "The cluster was restored from a backup."},
    {GENERATION("'cause':'restore'"), NULL, NULL},
    {GENERATION("'cause':'takeover'"), "cluster.taken_over",
     "Host 9 took over, and goes on alone."},
    {GENERATION("'cause':'recovery'"), "cluster.recovered",
     "Host 9 took over by force, and may lack the other hosts' last changes."},
    {GENERATION("'cause':'recovery','rollback':0"), "cluster.recovered",
     "Host 9 found that the cluster has two histories, and goes on with its own."},
    {"{'op':'dir.put','kind':'backup','id':'b','value':{}}", "backup.created",
     "A backup of the cluster was sent."},
    {"{'op':'dir.put','kind':'backup','id':'b','value':{'secrets':true}}", "backup.created",
     "A backup of the cluster was sent, with its secrets."},
    {"{'op':'dir.delete','kind':'backup','id':'b'}", NULL, NULL},

    {"{'op':'dir.put','kind':'secret','id':'clients','value':{'fingerprint':'0123456789abcdef'}}",
     "certificate.installed", "The certificate 0123456789ab was installed for clients."},
    {"{'op':'dir.delete','kind':'secret','id':'clients'}", "certificate.removed",
     "The installed certificate was removed."},
    {"{'op':'dir.put','kind':'secret','id':'ca','value':{}}", NULL, NULL},
    {"{'op':'dir.put','kind':'secret','id':'ca','value':{'step':'trust'}}",
     "authority.change_started", "A new certificate authority was created: hosts trust both."},
    {"{'op':'dir.put','kind':'secret','id':'ca','value':{'step':'trust','x':1}}", NULL, NULL},
    {"{'op':'dir.put','kind':'secret','id':'ca','value':{}}", "authority.change_canceled",
     "The rotation of the certificate authority was canceled."},
    {"{'op':'dir.put','kind':'secret','id':'ca','value':{'step':'issue'}}", "authority.changed",
     "The hosts are getting certificates from the new authority."},
    {"{'op':'dir.put','kind':'secret','id':'ca','value':{}}", "authority.change_ended",
     "The hosts no longer trust the old certificate authority."},
    {"{'op':'dir.put','kind':'secret','id':'other','value':{'step':'trust'}}", NULL, NULL},
    {"{'op':'dir.put','kind':'secret','id':'other','value':{'step':'issue'}}", NULL, NULL},
};

static void each_command_is_told_in_its_words(void **state)
{
    (void)state;
    struct store s;
    store_open(&s);
    for (size_t i = 0; i < array_len(rows); i++) {
        s.now += 60 * 1000000; /* no burst */
        check_ok(run(&s, "%s", rows[i].command));
        bool told = store_events(&s, NULL, NULL);
        json_t *list = told ? read_events(&s, (struct meta_event_query){.limit = 1}, NULL) : NULL;
        const json_t *event = json_array_get(list, 0);
        if (told != (rows[i].kind != NULL) ||
            (told && (strcmp(json_str_or(event, "kind", ""), rows[i].kind) != 0 ||
                      strcmp(json_str_or(event, "text", ""), rows[i].text) != 0))) {
            fail_msg("%s: %s: %s", rows[i].command, json_str_or(event, "kind", "nothing"),
                     json_str_or(event, "text", ""));
        }
        json_decref(list);
    }
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(each_command_is_told_in_its_words))
