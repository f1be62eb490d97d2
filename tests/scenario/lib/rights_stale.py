"""The table of rights on a host without a majority. First it goes by the rights that it knows; when these have ended, it serves
public images to whoever has a token of the cloud, and says of all else that it cannot tell (503)."""
from lib.rights import Table
from lib.rights_tessera import RIGHTS

LOGIN = "{login}"  # JSON itself

KEPT = Table(RIGHTS, """
GET    /v2/images/{id}                  | get_image             | 200
GET    /v2/images/{id}/file             | download_image        | 503 not data; 403 deactivated and not admin; 200
GET    /v2/images/{id}/tasks            | get_image             | 200:1 tasks and (admin or project == 'alpha'); 200:0
GET    /v2/images/{id}/members          | get_member            | 403 not shared; 200
GET    /v2/images/{id}/members/{accepted} | get_member          | 503 not shared; 200 admin or own or project == 'accepted'; 503
GET    /v2/images                       | get_images            | 200
GET    /v2/info/usage                   | token                 | 200
GET    /v2/cache                        | manage_image_cache    | 200
GET    /v1/status                       | cluster               | 200
GET    /metrics                         | get_metrics           | 200
POST   /identity/v3/auth/tokens <login> | anybody               | 503
""", hidden="503", bodies={"<login>": LOGIN})

# Keystone tells the present rights of a user; shares are the cluster's own.
SHARES_ENDED = Table(RIGHTS.replace("own or invited or", "own or"), """
GET    /v2/images/{id}                  | get_image             | 200
GET    /v2/images/{id}/file             | download_image        | 503 not data; 403 deactivated and not admin; 200
GET    /v2/images/{id}/members          | get_member            | 403 not shared; 200
GET    /v2/images                       | get_images            | 200
GET    /v1/status                       | cluster               | 200
GET    /metrics                         | get_metrics           | 200
""", hidden="503")

ENDED = Table("""
anybody        = True
token          = valid
get_image      = reader and public
download_image = writer and public
get_images     = reader
""", """
GET    /v2/images/{id}                  | get_image             | 200
GET    /v2/images/{id}/file             | download_image        | 503 not data; 403 deactivated; 200
GET    /v2/images/{id}/tasks            | token                 | 503
GET    /v2/images/{id}/members          | token!                | 503
GET    /v2/images                       | token                 | 503
GET    /v2/images?visibility=public     | get_images            | 200
GET    /v2/schemas/image                | token                 | 200
GET    /v2/info/usage                   | token                 | 503
GET    /v2/cache                        | token                 | 503
GET    /v2/tasks                        | token                 | 503
GET    /v1/status                       | token                 | 503 admin; 403
GET    /v1/quotas                       | token                 | 503 admin; 403
GET    /metrics                         | token                 | 503
GET    /identity/v3/auth/projects       | token                 | 503
GET    /health/live                     | anybody               | 200
POST   /identity/v3/auth/tokens <login> | anybody               | 503
""", hidden="503", bodies={"<login>": LOGIN})
