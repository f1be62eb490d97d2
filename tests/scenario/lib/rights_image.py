"""Who may do what in the image service: the table's rows and rights. How they are read: rights.py.

The rights are Glance's defaults (glance/policies/image.py, tasks.py and cache.py of its 2023 releases), with what its
database adds to them: a membership counts while the image is shared.
"""
from lib.rights import Table

RIGHTS = """
anybody              = True
token                = valid
# glance/policies/image.py
get_images           = admin or reader
get_image            = admin or reader and (own or invited or community or public)
download_image       = admin or writer and (own or invited or community or public)
add_image            = (admin or writer) and project
add_image_for        = admin or writer
publicize_image      = admin
modify_image         = admin or writer and own
delete_image         = admin or writer and own
upload_image         = admin or writer and own
deactivate           = admin or writer and own
add_member           = admin or writer and own
delete_member        = admin or writer and own
get_member           = admin or reader and (own or invited or community or public)
copy_image           = admin
manage_image_cache   = admin
fetch_image_location = admin or service
add_image_location   = admin or service
stores_info_detail   = admin or service
import_info_detail   = admin or service
# glance/policies/tasks.py
tasks_api_access     = admin
"""

PATCH = {"Content-Type": "application/openstack-images-v2.1-json-patch"}
DATA = {"Content-Type": "application/octet-stream"}
BODIES = {
    "<nothing>": [],
    "<public>": [{"op": "replace", "path": "/visibility", "value": "public"}],
    "<community>": [{"op": "replace", "path": "/visibility", "value": "community"}],
    "<owner>": [{"op": "replace", "path": "/owner", "value": "{alpha}"}],
    "<data>": b"0123456789",
    "<hide>": [{"op": "add", "path": "/os_hidden", "value": True}],
    "<open>": [{"op": "add", "path": "/protected", "value": False}],
    "<direct>": {"method": {"name": "glance-direct"}},
    "<download>": {"method": {"name": "web-download", "uri": "https://images.invalid/x"}},
    "<copy>": {"method": {"name": "copy-image"}, "stores": ["tessera"]},
    "<location>": {"url": "https://images.invalid/x"},
    "<member>": {"member": "{accepted}"},
    "<accept>": {"status": "accepted"},
    "<taken>": {"id": "{taken}"},
    "<for-all>": {"visibility": "public"},
    "<for-beta>": {"owner": "{beta}"},
    "<empty>": {},
}
HEADERS = {"<hide>": PATCH, "<open>": PATCH, "<nothing>": PATCH, "<public>": PATCH, "<community>": PATCH, "<owner>": PATCH, "<data>": DATA}

ROWS = """
# request                                     | right                 | answers of those who have it
GET    /v2/images/{id}                        | get_image             | 200
GET    /v2/images/{id}/file                   | download_image        | 204 not data; 403 deactivated and not admin; 200
PATCH  /v2/images/{id} <nothing>              | modify_image          | 200
PATCH  /v2/images/{id} <public>               | modify_image          | 403 not admin; 200 public; -
PATCH  /v2/images/{id} <community>            | modify_image          | 200 community; -
PATCH  /v2/images/{id} <owner>                | modify_image          | 403 not admin; 200 owner == 'alpha'; -
PATCH  /v2/images/{id} <hide>                 | modify_image          | 200 hidden; -
PATCH  /v2/images/{id} <open>                 | modify_image          | - protected; 200
HEAD   /v2/images/{id}                        | get_image             | 200
HEAD   /v2/images/{id}/file                   | download_image        | 204 not data; 403 deactivated and not admin; 200
DELETE /v2/images/{id}                        | delete_image          | 403 protected; -
PUT    /v2/images/{id}/file <data>            | upload_image          | 400 queued; 409
PUT    /v2/images/{id}/stage <data>           | upload_image          | - queued; 409
PUT    /v2/images/{id}/tags/t                 | modify_image          | 204
DELETE /v2/images/{id}/tags/none              | modify_image          | 404
POST   /v2/images/{id}/actions/deactivate     | deactivate            | - active; 204 deactivated; 403
POST   /v2/images/{id}/actions/reactivate     | deactivate            | - deactivated; 204 active; 403
POST   /v2/images/{id}/import <copy>          | get_image             | 409 not active; 403 not admin; 400
POST   /v2/images/{id}/import <direct>        | get_image             | 409 not uploading; 403 not (admin or writer and own); -
POST   /v2/images/{id}/import <download>      | get_image             | - queued; 409
GET    /v2/images/{id}/tasks                  | get_image             | 200:1 tasks and (admin or project == 'alpha'); 200:0
GET    /v2/images/{id}/members                | get_member            | 403 not shared; 200
GET    /v2/images/{id}/members/{accepted}     | get_member            | 404 not shared or 'accepted' not in members; 200 admin or own or project == 'accepted'; 404
POST   /v2/images/{id}/members <member>       | add_member            | 403 not shared; 409 'accepted' in members; -
PUT    /v2/images/{id}/members/{accepted} <accept> | get_member       | 404 not shared or 'accepted' not in members; 200 admin or writer and project == 'accepted'; 403 own or project == 'accepted'; 404
DELETE /v2/images/{id}/members/{beta}         | delete_member         | 404
GET    /v2/images/{id}/locations              | fetch_image_location? | 200
POST   /v2/images/{id}/locations <location>   | add_image_location?   | - queued; 409
DELETE /v2/stores/tessera/{id}                | copy_image!           | 403 active; 409
PUT    /v2/cache/{id}                         | manage_image_cache!   | 202 active; 400
DELETE /v2/cache/{id}                         | manage_image_cache!   | 204

GET    /v2/images                             | get_images            | 200
POST   /v2/images <taken>                     | add_image             | 409
POST   /v2/images <for-all>                   | publicize_image       | 403 not project; -
POST   /v2/images <for-beta>                  | add_image_for         | 403 not admin and project != 'beta'; -
GET    /v2/tasks                              | tasks_api_access      | 200
GET    /v2/tasks/{task}                       | tasks_api_access      | 200
POST   /v2/tasks <empty>                      | tasks_api_access      | 400
GET    /v2/info/import                        | token                 | 200
GET    /v2/info/import/detail                 | import_info_detail    | 200
GET    /v2/info/stores                        | token                 | 200
GET    /v2/info/stores/detail                 | stores_info_detail    | 200
GET    /v2/info/usage                         | token                 | 200
GET    /v2/schemas/image                      | token                 | 200
GET    /v2/schemas/metadefs/namespace         | token                 | 200
GET    /versions                              | anybody               | 200
GET    /versions/                             | anybody               | 200
GET    /v2/cache                              | manage_image_cache    | 200
DELETE /v2/cache                              | manage_image_cache    | -
POST   /v2/cache/clean                        | manage_image_cache    | 200
POST   /v2/cache/prune                        | manage_image_cache    | 200
GET    /v2/cache/nodes/none                   | manage_image_cache    | 409
"""

TABLE = Table(RIGHTS, ROWS, bodies=BODIES, headers=HEADERS)

# The same rights as an operator writes them who brings Glance's file along. A host with this file answers as the others do.
POLICY_FILE = """
"reads": "role:admin or (role:reader and project_id:%(project_id)s)"
"writes": "role:admin or (role:member and project_id:%(project_id)s)"
"open": "project_id:%(project_id)s or project_id:%(member_id)s or 'community':%(visibility)s or 'public':%(visibility)s"
"get_images": "rule:reads"
"get_image": "role:admin or (role:reader and rule:open)"
"download_image": "role:admin or (role:member and rule:open)"
"add_image": "role:admin or (rule:writes and project_id:%(owner)s)"
"upload_image": "rule:writes"
"modify_image": "rule:writes"
"delete_image": "rule:writes"
"communitize_image": "rule:writes"
"publicize_image": "role:admin"
"deactivate": "rule:writes"
"reactivate": "rule:writes"
"add_member": "rule:writes"
"delete_member": "rule:writes"
"modify_member": "role:admin or (role:member and project_id:%(member_id)s)"
"tasks_api_access": "role:admin"
"""

# Lists: which of the images that a caller may see are on the page of a query (after Glance's database API).
LISTS = """
limit=1000                                  = public or own or invited and membership == 'accepted' or admin and not community
limit=1000&visibility=all                   = admin or public or community or own or invited and membership == 'accepted'
limit=1000&visibility=public                = public
limit=1000&visibility=community             = community
limit=1000&visibility=private               = private and (admin or own)
limit=1000&visibility=shared                = shared and (admin or own or membership == 'accepted' and invited)
limit=1000&member_status=pending            = public or own or invited and membership == 'pending' or admin and not community
limit=1000&member_status=all&visibility=shared = shared and (admin or own or invited)
"""


def lists():
    """(query, rule) of each line, for images that are not hidden and for those that are."""
    for line in LISTS.splitlines():
        if line:
            query, _, rule = line.partition(" = ")
            for more, which in (("", "not hidden"), ("&os_hidden=true", "hidden")):
                yield query.strip() + more, compile(f"({rule.strip()}) and {which}", query, "eval")
