"""A real Cinder that was Glance's store (image_upload_use_cinder_backend) turns a volume into an image, and leaves no clone behind."""
import os

import lib
from lib import real_cinder, real_keystone

SLOW = True
DATA = bytes(lib.Noise(3, lib.MIB))


def test(cluster, results, keystone):
    cluster.token = lambda *_: keystone.admin_token()
    keystone.endpoint("glance", "image", cluster.host("host1")["api_url"])
    settings = f"glance_ca_certificates_file = {os.path.join(cluster.dir, 'ca.pem')}\n[loop1]\nimage_upload_use_cinder_backend = true\n"
    with real_cinder.RealCinder(keystone, settings) as cinder, lib.Client(cluster, "host1") as client:
        volume = cinder.call("POST", "volumes", {"volume": {"size": 1, "name": "golden", "volume_type": "loop"}})["volume"]["id"]

        def available():
            return cinder.call("GET", f"volumes/{volume}")["volume"]["status"] == "available"

        lib.wait_for(available, 120, 1)
        cinder.file(volume).write_bytes(DATA)  # this also shortens the device, so that no GiB has to be hashed
        upload = {"os-volume_upload_image": {"image_name": "golden", "disk_format": "raw", "container_format": "bare"}}
        image = cinder.call("POST", f"volumes/{volume}/action", upload)["os-volume_upload_image"]["image_id"]
        lib.wait_for(lambda: available() and client.show(image).json().get("status") not in ("queued", "saving"), 300, 2)
        results.check("Cinder has offered a clone", "Registration of image volume URI cinder://" in (cinder.dir / "cinder.log").read_text())
        results.check("the image has the volume's data", client.call("GET", f"/v2/images/{image}/file").data == DATA)
        results.equal("the clone is gone", [found["name"] for found in cinder.all("volumes")], ["golden"])


if __name__ == "__main__":
    with real_keystone.RealKeystone() as service:
        service.service_user()
        raise SystemExit(lib.run_test("volume_to_image", lambda cluster, results: test(cluster, results, service), hosts=1,
                                      settings=service.settings(keystone_timeout_ms="30s")))
