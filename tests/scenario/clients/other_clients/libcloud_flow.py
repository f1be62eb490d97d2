"""Apache Libcloud's view of the images: usage: libcloud_flow.py IMAGE PROJECT. Each line printed is {"what", "good", "detail"}."""
import json
import os
import sys

import libcloud
import libcloud.security
from libcloud.compute.providers import get_driver
from libcloud.compute.types import Provider


def equal(what, got, expected):
    print(json.dumps({"what": what, "good": got == expected, "detail": f"{got!r}, expected {expected!r}"}), flush=True)


def auth_url():
    """Libcloud takes the whole URL of the tokens. From version 3.6.1 on it adds /v3/auth/tokens to any URL itself."""
    adds = tuple(int(number) for number in libcloud.__version__.split(".")[:3]) >= (3, 6, 1)
    return os.environ["OS_AUTH_URL"].removesuffix("/v3") + ("" if adds else "/v3/auth/tokens")


def main(image_id, project):
    libcloud.security.CA_CERTS_PATH = os.environ["OS_CACERT"]
    driver = get_driver(Provider.OPENSTACK)(
        os.environ["OS_USERNAME"], os.environ["OS_PASSWORD"], api_version="2.2", ex_force_auth_version="3.x_password",
        ex_force_auth_url=auth_url(), ex_tenant_name=os.environ["OS_PROJECT_NAME"],
        ex_domain_name="Default", ex_force_service_region=os.environ["OS_REGION_NAME"])
    equal("list_images", [image.id for image in driver.list_images()], [image_id])
    image = driver.get_image(image_id)
    equal("get_image", (image.name, image.extra["status"], image.extra["minDisk"]), ("other", "active", 1))
    changed = driver.ex_update_image(image_id, [{"op": "replace", "path": "/name", "value": "from libcloud"}])
    equal("ex_update_image", changed.name, "from libcloud")
    member = driver.ex_create_image_member(image_id, project)
    equal("ex_create_image_member", (member.id, str(member.state)), (project, "pending"))
    equal("ex_list_image_members", [m.id for m in driver.ex_list_image_members(image_id)], [project])


if __name__ == "__main__":
    main(*sys.argv[1:])
