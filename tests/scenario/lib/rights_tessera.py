"""Who may do what on Tessera's own routes: the table's rows and rights. How they are read: rights.py.

The cluster is the administrators' business. What belongs to an image follows the rights to that image, and jobs, events and uploads
are shown to the project that they belong to.
"""
from lib import rights_image
from lib.rights import Table

RIGHTS = rights_image.RIGHTS + """
cluster              = admin
get_metrics          = admin or monitor
some_project         = admin or project
for_alpha            = admin or project == 'alpha'
"""

BODIES = {
    "<empty>": {},
    "<limits>": {"limits": {"image_count_total": 5}},
    "<pause>": {"paused": True},
    "<raw>": {"disk_format": "raw"},
    "<upload>": {"image": "{id}", "size": 10},
    "<planned>": {"image": {"name": "planned"}, "sizes": [10]},
    "<data>": b"0123456789",
    "<piece>": b"0123456789",
    "<grant>": None,
}
GRANT = {"X-Tessera-Grant": "01" * 32}
HEADERS = {"<data>": {"X-Tessera-Piece": "0"}, "<piece>": {"X-Tessera-Piece": "0", **GRANT}, "<grant>": GRANT}

UPLOAD = "/v1/uploads/{upload}"  # into a private image of project alpha
STREAM = "/v1/images/{streamed}/stream"  # under another grant
ITS = "admin or writer and project == 'alpha'"
ROWS = f"""
# request                            | right          | answers of those who have it
GET    /health/live                  | anybody        | 200
GET    /health/ready                 | anybody        | 200
GET    /health/read                  | anybody        | 200
GET    /health/write                 | anybody        | 200
GET    /health/service               | anybody        | 200
GET    /health/maintenance           | anybody        | 200
GET    /healthcheck                  | anybody        | 200
GET    /metrics                      | get_metrics    | 200
GET    /ui                           | anybody        | 302
GET    /ui/                          | anybody        | 200
GET    /ui/none/none                 | anybody        | 404
GET    /ui/ca.pem                    | anybody        | 200
GET    /v1/endpoints                 | token          | 200
GET    /v1/image-faults              | token          | 200
GET    /v1/project-names             | token          | -
GET    /v1/rights                    | token          | 200
POST   /v1/properties/check <empty>  | token          | 400
POST   /v1/uploads/inspect <empty>   | token          | 400
GET    /v1/admin-endpoint            | token          | 200

# the cluster
GET    /v1/status                    | cluster        | 200
GET    /v1/policy                    | cluster        | 200
GET    /v1/backlog                   | cluster        | 200
GET    /v1/hosts                     | cluster        | 200
PATCH  /v1/hosts/host1 <empty>       | cluster        | 400
DELETE /v1/hosts/host1               | cluster        | -
GET    /v1/hosts/none/drain          | cluster        | 404
GET    /v1/hosts/host1/ok-to-stop    | cluster        | 200
GET    /v1/ok-to-stop?hosts=host1    | cluster        | 200
GET    /v1/hosts/host1/orphans       | cluster        | 200
DELETE /v1/hosts/host1/orphans       | cluster        | 400
DELETE /v1/orphans                   | cluster        | -
POST   /v1/orphans/none/recover <empty> | cluster     | 400
GET    /v1/space                     | cluster        | 200
POST   /v1/space/preview <empty>     | cluster        | 400
GET    /v1/history                   | cluster        | 200
GET    /v1/rebalance                 | cluster        | 200
POST   /v1/rebalance <empty>         | cluster        | -
DELETE /v1/rebalance                 | cluster        | -
POST   /v1/scrub                     | cluster        | -
GET    /v1/replicas                  | cluster        | 200
GET    /v1/settings                  | cluster        | 200
PUT    /v1/settings/none <empty>     | cluster        | 400
POST   /v1/join-tokens               | cluster        | -
POST   /v1/takeover <empty>          | cluster        | 409
POST   /v1/fence/status              | cluster        | 200
POST   /v1/leader/transfer           | cluster        | -
POST   /v1/admin-endpoint            | cluster        | -
GET    /v1/caches                    | cluster        | 200
DELETE /v1/caches/none               | cluster        | 404
GET    /v1/cache-orders              | cluster        | 200
POST   /v1/cache-orders <empty>      | cluster        | 400
GET    /v1/cache-orders/none         | cluster        | 404
DELETE /v1/cache-orders/none         | cluster        | 404
GET    /v1/certs                     | cluster        | 200
POST   /v1/certs/renew <empty>       | cluster        | -
POST   /v1/certs/authority <empty>   | cluster        | 400
PUT    /v1/certs/installed <empty>   | cluster        | 400
DELETE /v1/certs/installed           | cluster        | 404
GET    /v1/backup                    | cluster        | 200
POST   /v1/runs <empty>              | cluster        | 400
DELETE /v1/runs/none                 | cluster        | 404
GET    /v1/keystone/registrations    | cluster        | 200
POST   /v1/keystone/unregister       | cluster        | -
POST   /v1/keystone/register         | cluster        | -
GET    /v1/quota                     | token          | 200
GET    /v1/quotas                    | cluster        | 200
GET    /v1/quotas/default            | cluster        | 200
GET    /v1/quotas/{{alpha}}          | cluster        | 200
PUT    /v1/quotas/{{alpha}} <limits> | cluster        | -
DELETE /v1/quotas/{{alpha}}          | cluster        | -
GET    /v1/origins                   | cluster        | 200
GET    /v1/project-pairs             | cluster        | 200
POST   /v1/project-pairs <empty>     | cluster!       | 400
GET    /v1/merge-bases/{{id}}        | cluster!       | 200
PUT    /v1/merge-bases/{{id}} <empty> | cluster!      | 400
GET    /v1/mirror                    | cluster        | 200
GET    /v1/mirror/deletions/{{id}}   | cluster!       | 200
GET    /v1/mirror/images/{{id}}      | cluster!       | 200
PUT    /v1/mirror/images/{{id}} <empty> | cluster!    | 400
DELETE /v1/mirror/images/{{id}}      | cluster!       | 409
POST   /v1/mirror/sources/c <empty>  | cluster!       | 400
GET    /v1/ceph                      | cluster        | 200
GET    /v1/ceph/images               | cluster        | 200
GET    /v1/ceph/images/none          | token          | 404
GET    /v1/ceph/entries              | cluster        | 200
PUT    /v1/ceph/entries/none <empty> | anybody        | 404
DELETE /v1/ceph/entries/none         | anybody        | 404
POST   /v1/images/check <empty>      | cluster        | 400

# one host without a cluster, over the local socket only; and a join token instead of a login
POST   /v1/init                      | anybody        | 404
GET    /v1/reset                     | anybody        | 404
POST   /v1/reset                     | anybody        | 404
POST   /v1/join-cluster <empty>      | anybody        | 404
POST   /v1/restore                   | anybody        | 404
POST   /v1/restore/drill             | anybody        | 404
POST   /v1/settings/adopt            | anybody        | 404
POST   /v1/settings/confirm          | anybody        | 404
POST   /v1/join <empty>              | anybody        | 400
POST   /v1/generation <empty>        | anybody        | 403

# a host's disks, over the local socket only: no token lets its holder name a path on the machine
GET    /v1/host/disks                 | anybody       | 404
POST   /v1/host/disks/add <empty>     | anybody       | 404
POST   /v1/host/disks/adopt <empty>   | anybody       | 404
POST   /v1/host/disks/drain <empty>   | anybody       | 404
POST   /v1/host/disks/remove <empty>  | anybody       | 404
POST   /v1/host/disks/refetch <empty> | anybody       | 404
PUT    /v1/host/volumes <empty>       | anybody       | 404

# an image
GET    /v1/images/{{id}}/replicas          | cluster!       | 200
PUT    /v1/images/{{id}}/replicas <empty>  | cluster!       | 400
GET    /v1/images/{{id}}/inspect           | cluster!       | -
POST   /v1/images/{{id}}/verify <empty>    | cluster!       | 400
PUT    /v1/images/{{id}}/origin <empty>    | cluster!       | 400
PUT    /v1/images/{{id}}/data <empty>      | cluster!       | 409 queued; 400
POST   /v1/images/{{id}}/chunks <empty>    | cluster!       | 409 queued; 400
POST   /v1/images/{{id}}/chunks/upload <empty> | cluster!   | 400
POST   /v1/images/{{id}}/requeue <empty>   | cluster!       | 400
PUT    /v1/images/{{id}}/format <raw>      | modify_image   | 409 not data; -
POST   /v1/images/{{id}}/replace           | modify_image   | 409 not data or deactivated; -
GET    /v1/images/{{id}}/rollback          | modify_image   | 409
POST   /v1/images/{{id}}/rollback          | modify_image   | 409
GET    /v1/images/{{id}}/compressed        | download_image | 204 not data; 403 deactivated and not admin; 200
POST   /v1/images/{{id}}/ticket            | download_image | 403 deactivated and not admin; 201
GET    /v1/images/{{id}}/manifest          | download_image | 204 not data; 403 deactivated and not admin; 200
GET    /v1/backup/images/{{id}}/manifest   | cluster!       | 200 data or uploading; 204
GET    /v1/backup/images/{{id}}/data       | cluster!       | 200 data or uploading; 204
GET    /v1/images/{{id}}/about             | get_image      | 200
GET    /v1/downloads/none/image.raw        | anybody        | 404
POST   /v1/images/{{id}}/links             | download_image | 403 deactivated and not admin; 409 deactivated or not data; -
GET    /v1/images/{{id}}/links             | get_image      | 200
DELETE /v1/images/{{id}}/links/none        | get_image      | 404
GET    /v1/links/none/image.raw            | anybody        | 404

# what belongs to a project
GET    /v1/openrc                    | token          | 200
GET    /v1/openrc?project={{beta}}   | token          | 200
GET    /v1/image-replacement?name=unused&owner={{alpha}} | for_alpha | 200
GET    /v1/deleted-images            | token          | 200
POST   /v1/deleted-images/none/undelete | token       | 404
DELETE /v1/deleted-images/none       | token          | 404
GET    /v1/events                    | some_project   | 200
GET    /v1/jobs                      | some_project   | 200
GET    /v1/jobs/scrub-none           | cluster        | 404
PATCH  /v1/jobs/scrub-none <pause>   | cluster        | 404
DELETE /v1/jobs/scrub-none           | cluster        | 404
GET    /v1/jobs/{{task}}             | token          | 200 admin or project == 'alpha'; 404
PATCH  /v1/jobs/{{task}} <pause>     | token          | 409 admin or project == 'alpha'; 404
DELETE /v1/jobs/{{task}}             | token          | 409 admin or project == 'alpha'; 404
GET    /v1/uploads                   | token          | 200
POST   /v1/uploads <upload>          | upload_image   | - queued; 409
POST   /v1/uploads/check <planned>   | add_image      | 204
GET    {UPLOAD}                      | token          | 200 {ITS}; 404
GET    {UPLOAD}/pieces               | token          | 200 {ITS}; 404
PUT    {UPLOAD}/pieces <data>        | token          | - {ITS}; 404
POST   {UPLOAD}/chunks <empty>       | cluster!       | 400
POST   {UPLOAD}/seal                 | token          | 409 {ITS}; 404
DELETE {UPLOAD}                      | token          | - {ITS}; 404

# Only its grant opens a stream, and no token does.
POST   /v1/images/{{id}}/stream <grant>      | upload_image | - queued; 409
PUT    {STREAM} <piece>                      | anybody      | 403
POST   {STREAM}/renew <grant>                | anybody      | 403
POST   {STREAM}/seal?size=10&digest=0 <grant> | anybody     | 403
DELETE {STREAM} <grant>                      | anybody      | 204
"""

TABLE = Table(RIGHTS, ROWS, bodies=BODIES, headers=HEADERS)


def add_words(world):
    """The upload and the stream that the paths name."""
    streamed = world.words["streamed"] = world.ask("member", "POST", "/v2/images", {"name": "streamed", "disk_format": "raw", "container_format": "bare"})["id"]
    world.ask("member", "POST", f"/v1/images/{streamed}/stream", None, {"X-Tessera-Grant": "02" * 32})
    image = world.ask("member", "POST", "/v2/images", {"name": "in pieces", "disk_format": "raw", "container_format": "bare"})["id"]
    world.words["upload"] = world.ask("member", "POST", "/v1/uploads", {"image": image, "size": 10})["id"]
