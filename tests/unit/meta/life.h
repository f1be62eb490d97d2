/* The life of a cluster as commands: each operation, in each of its forms, on a store that has
 * something for it to find. ' stands for ", @ for the time at which the command before was applied,
 * # for 80 tags, and ~ for a long text. */
#ifndef TEST_META_LIFE_H
#define TEST_META_LIFE_H

#include "fixture.h"

#include "meta/internal.h"
#include "tessera/base/buf.h"

#define IMAGE(n) "00000000-0000-4000-8000-00000000000" #n
#define TASK(n) "00000000-0000-4000-9000-00000000000" #n
#define HOST(n, roles)                                                                         \
    "{'op':'host.add','name':'h" #n "','zone':'z','roles':[" roles "],'api_url':'https://h" #n \
    "','peer_address':'h" #n ":1','raft_address':'h" #n ":2','version':'1'}"
#define HASHES \
    "'checksum':'0123456789abcdef0123456789abcdef','os_hash_algo':'sha512','os_hash_value':'ab'"
#define SEALED                                                                                 \
    "'manifest':'" MANIFEST_A "','size':7000,'virtual_size':9000," HASHES ",'replicas':[1,2]," \
    "'placement':[2,3],'write_replicas':2"
#define START(image, task, method)                                   \
    "{'op':'import.start','id':'" IMAGE(                             \
        image) "','session':'s','host':1,'method':'" method          \
               "','store':'st','task':{'id':'" TASK(                 \
                   task) "','type':'api_image_import','owner':'p1'," \
                         "'user_id':'u1','request_id':'r','input':{'k':'v'}}"
#define ENTRY(kind, id, value) \
    "{'op':'dir.put','kind':'" kind "','id':'" id "','value':{" value "}}"

struct life_entry {
    const char *text;
    unsigned wait_s; /* beyond the second that passes between any two */
};

static const struct life_entry life[] = {
    {"{'op':'cluster.init','cluster_id':'c','name':'n','chunk_bytes':4194304}", 0},
    {HOST(1, "'image','voter'"), 0},
    {HOST(2, "'image','voter'"), 0},
    {HOST(3, "'image'"), 0},
    {HOST(4, "'voter'"), 0},
    {HOST(5, "'image'"), 0},
    {"{'op':'host.update','id':2,'set':{'zone':'y','drain':true,'name':'h2','roles':['image']}}",
     0},
    {"{'op':'host.state','id':3,'state':'down'}", 0},
    {"{'op':'host.state','id':3,'state':'up'}", 0},
    {"{'op':'endpoint.grant','host':1,'epoch':1,'address':'a','reason':'r'}", 0},
    {"{'op':'endpoint.grant','host':2,'epoch':2,'address':'a','reason':'r','term':1}", 0},
    {"{'op':'host.remove','id':2}", 0}, /* refused: it holds the endpoint */
    {"{'op':'host.remove','id':5}", 0},
    {"{'op':'host.state','id':5,'state':'up'}", 0}, /* refused: it left */
    {HOST(5, "'image'"), 0},                        /* by name */
    {"{'op':'host.add','name':'new','zone':'z','roles':['image'],'api_url':'u','peer_address':'p',"
     "'raft_address':'r','version':'1','rejoin':5}",
     0},
    {"{'op':'host.remove','id':5}", 0},
    {"{'op':'setting.put','name':'a','value':'1'}", 0},
    {"{'op':'setting.put','name':'b','value':{'c':2}}", 0},
    {"{'op':'setting.put','name':'a','value':null}", 0},

    {ENTRY("domain", "d1", "'name':'D'"), 0},
    {ENTRY("project", "p1", "'name':'P','domain_id':'d1'"), 0},
    {ENTRY("project", "p2", "'name':'Q','domain_id':'d1'"), 0},
    {ENTRY("user", "u1", "'name':'ann','domain_id':'d1'"), 0},
    {ENTRY("user", "u2", "'name':'bob','domain':'d2'"), 0},
    {ENTRY("assignment", "a1", "'user_id':'u1','project_id':'p2'"), 0},
    {ENTRY("assignment", "a2", "'user':'u2','project':'p1'"), 0},
    {ENTRY("assignment", "a3", "'user_id':'u1','domain_id':'d1'"), 0},
    {ENTRY("appcred", "c1", "'name':'c','user_id':'u1','project_id':'p2'"), 0},
    {ENTRY("access_rule", "r1", "'user_id':'u1'"), 0},
    {ENTRY("quota", "*", "'image_count_total':9"), 0},
    {ENTRY("quota", "p1", "'image_size_total':1,'image_stage_total':1,'image_count_uploading':2"),
     0},
    {"{'op':'dir.put','kind':'role','id':'r','if':'absent','version':0,'value':{'name':'R',"
     "'version':1},'answer':{'ok':1}}",
     0},
    {"{'op':'dir.put','kind':'role','id':'r','if':'present','version':1,'value':{'name':'S',"
     "'version':2}}",
     0},

    {"{'op':'image.create','image':{'id':'" IMAGE(
         1) "','name':'one','owner':'p1',"
            "'disk_format':'raw','container_format':'bare','protected':true,'os_hidden':true,'min_"
            "disk':1,"
            "'min_ram':2,'visibility':'shared','tags':['b','a','b'],'props':{'k':'v','l':null},"
            "'locations':[{'url':'http://x','metadata':{}}]}}",
     0},
    {"{'op':'image.create','image':{'id':'" IMAGE(2) "','owner':'p1','disk_format':'raw',"
                                                     "'container_format':'bare'}}",
     0},
    {"{'op':'image.create','image':{'id':'" IMAGE(3) "','owner':'p2'}}", 0},
    {"{'op':'image.update','id':'" IMAGE(1) "','version':1,'set':{'name':'uno','protected':false},"
                                            "'props_set':{'m':'w'},'props_unset':['k','none']}",
     0},
    {"{'op':'image.update','id':'" IMAGE(
         3) "','set':{'disk_format':'raw','container_format':'bare',"
            "'owner':'p1'}}",
     0},
    {"{'op':'image.tag','id':'" IMAGE(1) "','tag':'c','add':true,'quota':3}", 0},
    {"{'op':'image.tag','id':'" IMAGE(1) "','tag':'a','add':false}", 0},
    {"{'op':'member.add','id':'" IMAGE(1) "','member':'m1','quota':2}", 0},
    {"{'op':'member.add','id':'" IMAGE(1) "','member':'m2','quota':2}", 0},
    {"{'op':'member.add','id':'" IMAGE(1) "','member':'m3','quota':2}", 0}, /* refused */
    {"{'op':'member.status','id':'" IMAGE(1) "','member':'m1','status':'accepted'}", 0},
    {"{'op':'member.remove','id':'" IMAGE(1) "','member':'m2'}", 0},

    {"{'op':'image.saving','id':'" IMAGE(1) "','session':'s','host':1,'kind':'upload','size':5000,"
                                            "'length':5000}",
     0},
    {"{'op':'image.reserve','id':'" IMAGE(1) "','session':'s','bytes':6000,'want':2000000}", 0},
    {"{'op':'image.abort','id':'" IMAGE(1) "','session':'s','cut':true}", 0},
    {"{'op':'image.saving','id':'" IMAGE(
         1) "','session':'s','host':1,'length':4000,'repeats':true}",
     0}, /* refused: the rest of a body */
    {"{'op':'image.saving','id':'" IMAGE(
         1) "','session':'s','host':1,'length':5000,'repeats':true}",
     898},
    {"{'op':'image.activate','id':'" IMAGE(1) "','session':'s'," SEALED "}", 0},
    {"{'op':'image.update','id':'" IMAGE(
         1) "','set':{'name':'ein','min_ram':3,'disk_format':'raw'}}",
     0},
    {"{'op':'image.status','id':'" IMAGE(1) "','to':'deactivated'}", 0},
    {"{'op':'image.status','id':'" IMAGE(1) "','to':'active'}", 0},
    {"{'op':'image.replica','manifest':'" MANIFEST_A "','host':3,'state':'present'}", 0},
    {"{'op':'image.place','id':'" IMAGE(1) "','version':13,'placement':[1,3]}", 0},
    {"{'op':'image.place','id':'" IMAGE(1) "','placement':[3,1]}", 0},
    {"{'op':'image.replica','manifest':'" MANIFEST_A "','host':2,'state':'missing'}", 0},

    {"{'op':'image.saving','id':'" IMAGE(2) "','session':'s','host':1,'kind':'stage','size':100}",
     0},
    {"{'op':'image.stage','id':'" IMAGE(2) "','session':'s'," SEALED "}", 0},
    {"{'op':'image.unstage','id':'" IMAGE(2) "','at':@}", 0},
    {"{'op':'image.saving','id':'" IMAGE(2) "','session':'s','host':1,'kind':'stage'}", 0},
    {"{'op':'image.stage','id':'" IMAGE(2) "','session':'s'," SEALED "}", 0},
    {START(2, 1, "glance-direct") "}", 0},
    {"{'op':'import.assign','id':'" IMAGE(2) "','task':'" TASK(1) "','epoch':2,'host':2}", 0},
    {"{'op':'import.claim','id':'" IMAGE(2) "','task':'" TASK(
         1) "','epoch':2,'host':2,'session':'t'}",
     0},
    {"{'op':'import.progress','id':'" IMAGE(2) "','session':'t','bytes':5,'total':9}", 0},
    {"{'op':'import.progress','id':'" IMAGE(2) "','session':'t','bytes':6}", 0},
    {"{'op':'import.finish','id':'" IMAGE(
         2) "','session':'t','disk_format':'raw',"
            "'container_format':'bare','staged':true,'virtual_size':8000,'write_replicas':2}",
     0},
    {START(3, 2, "web-download") ",'location':{'url':'http://y','metadata':{}}}", 0},
    {"{'op':'import.finish','id':'" IMAGE(3) "','session':'s','disk_format':'raw',"
                                             "'container_format':'bare'," SEALED "}",
     0},
    {"{'op':'image.create','image':{'id':'" IMAGE(4) "','owner':'p2','disk_format':'raw',"
                                                     "'container_format':'bare'}}",
     0},
    {START(4, 3, "web-download") "}", 0},
    {"{'op':'import.fail','id':'" IMAGE(4) "','task':'" TASK(3) "','epoch':1,'message':'m'}", 0},
    {START(4, 4, "web-download") "}", 0},
    {"{'op':'import.fail','id':'" IMAGE(4) "','session':'s','message':'m'}", 0},
    {START(4, 5, "web-download") "}", 0},
    {"{'op':'image.abort','id':'" IMAGE(4) "','session':'s'}", 0},
    {START(4, 6, "web-download") "}", 0},
    {"{'op':'task.expire','ids':['" TASK(1) "','" TASK(2) "','" TASK(6) "']}", 0}, /* too early */
    {"{'op':'task.expire','ids':['" TASK(1) "','" TASK(2) "','" TASK(6) "']}", 48 * 3600},

    {"{'op':'batch','commands':[{'op':'dir.put','kind':'k','id':'i','value':{'a':1}},{'op':"
     "'host.update','id':3,'set':{'zone':'x'}}]}",
     0},
    {"{'op':'batch','commands':[{'op':'dir.delete','kind':'k','id':'i'},{'op':'host.update',"
     "'id':77,'set':{'zone':'x'}}]}",
     0}, /* refused */
    {"{'op':'image.create','image':{'id':'" IMAGE(
         5) "','owner':'p3','tags':[#],'props':{'k':'~'}}}",
     0},
    {"{'op':'image.tag','id':'" IMAGE(5) "','tag':'t','add':true}", 0},
    {"{'op':'image.update','id':'" IMAGE(5) "','set':{'name':'many','owner':'p4'}}", 0},

    {"{'op':'dir.delete','kind':'role','id':'r','version':2}", 0},
    {"{'op':'dir.delete','kind':'user','id':'u1'}", 0},
    {"{'op':'dir.delete','kind':'project','id':'p1'}", 0},
    {"{'op':'dir.delete','kind':'domain','id':'d1'}", 0},
    {"{'op':'image.delete','id':'" IMAGE(1) "'}", 0},
    {"{'op':'image.delete','id':'" IMAGE(4) "'}", 0}, /* in the middle of an import */
    {"{'op':'image.activate','id':'" IMAGE(4) "','session':'s'," SEALED "}", 0}, /* refused: gone */

    {"{'op':'image.format','id':'" IMAGE(5) "','disk_format':'iso','virtual_size':1}",
     0}, /* refused: it has no data */
    {"{'op':'image.update','id':'" IMAGE(3) "','props_set':{'k':'v','l':'w'}}", 0},
    {"{'op':'image.format','id':'" IMAGE(3) "','disk_format':'qcow2','virtual_size':9,'unset':'k'}",
     0},
    {"{'op':'image.format','id':'" IMAGE(3) "','disk_format':'raw','virtual_size':null}", 0},
    {"{'op':'image.origin','id':'" IMAGE(3) "','from':'g','created_at':1000000,'updated_at':@}", 0},
    {"{'op':'image.tag','id':'" IMAGE(3) "','tag':'t','add':true,'fp':'f','by':'0a'}", 0},

    {"{'op':'image.requeue','id':'" IMAGE(3) "'}", 0}, /* refused: it has data */
    {"{'op':'image.create','image':{'id':'" IMAGE(
         6) "','owner':'p2','disk_format':'raw','container_format':'bare'}}",
     0},
    {"{'op':'image.saving','id':'" IMAGE(6) "','session':'s','host':1}", 0},
    {"{'op':'image.activate','id':'" IMAGE(
         6) "','session':'s','manifest':'" MANIFEST_B "','size':0," HASHES
            ",'replicas':[1,2],'placement':[1,2],'write_replicas':2}",
     0},
    {"{'op':'image.requeue','id':'" IMAGE(6) "'}", 0},

    {"{'op':'image.mirror','id':'" IMAGE(3) "','cluster':'c','generation':'','from':'u','adopt':"
                                            "true,'data':true,'created_at':1000000,'updated_at':@}",
     0},
    {"{'op':'image.mirror','id':'" IMAGE(
         3) "','cluster':'c','generation':'g','from':'u','gone':'deleted'}",
     0},
    {"{'op':'image.promote','id':'" IMAGE(3) "'}", 0},
    {"{'op':'setting.store','name':'a','value':'1'}", 0},
    {"{'op':'setting.store','name':'a','value':'1','hold':true}", 0},
    {"{'op':'setting.store','name':'a','value':null}", 0},
};
enum { LIFE = sizeof(life) / sizeof(life[0]) };

static inline char *life_text(const struct life_entry *e, int64_t before)
{
    struct buf out = {0};
    char part[32];
    for (const char *p = e->text; *p != 0; p++) {
        if (*p == '@') {
            buf_append(&out, part, (size_t)snprintf(part, 32, "%lld", (long long)before));
        }
        for (int i = 0; *p == '#' && i < 80; i++) {
            buf_append(&out, part, (size_t)snprintf(part, 32, "%s\"t%02d\"", i > 0 ? "," : "", i));
        }
        for (int i = 0; *p == '~' && i < 5000; i++) {
            buf_append(&out, "x", 1);
        }
        if (strchr("@#~", *p) == NULL) {
            buf_append(&out, *p == '\'' ? "\"" : p, 1);
        }
    }
    buf_append(&out, "", 1);
    check(!out.failed);
    return out.data;
}

/* Apply @text as the @n-th entry; what apply returns, and the outcome in *c (freed by the caller).
 */
static inline int life_apply(struct store *s, unsigned n, int64_t now, const char *text,
                             struct fsm_command *c)
{
    struct fsm *fsm = meta_fsm(s->m);
    *c = (struct fsm_command){.data = text, .size = strlen(text)};
    store_command_id(n + 1, c->id);
    struct fsm_entry e = {.index = n + 1, .term = 1, .wall_us = now, .commands = c, .count = 1};
    return fsm->ops->apply(fsm, &e, 1);
}

static inline int64_t life_now(unsigned n)
{
    int64_t now = 1000000;
    for (unsigned i = 0; i <= n; i++) {
        now += (1 + (int64_t)life[i].wait_s) * 1000000;
    }
    return now;
}

#endif
