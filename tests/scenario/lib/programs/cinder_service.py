"""Debian's Cinder in one process on loopback: its API, its scheduler and two back ends. real_cinder.py runs it with a settings file."""
import eventlet

eventlet.monkey_patch()

# pylint: disable=wrong-import-position
import os
import subprocess
import sys

from cinder import objects

objects.register_all()

from cinder import coordination, rpc, service
from cinder.api import versions
from cinder.api.middleware import auth, fault
from cinder.api.v3 import router
from cinder.common import config
from cinder.db import migration
from cinder.volume import driver
from keystonemiddleware import auth_token
from oslo_config import cfg
from oslo_log import log
from oslo_middleware import request_id
from paste import urlmap

CONF = config.CONF


def losetup(*words):
    return subprocess.run(["losetup", *words], check=True, capture_output=True, text=True).stdout.split()


class LoopDriver(driver.VolumeDriver):
    """Each volume is a sparse file, which is attached as a loop device and can be extended meanwhile."""

    VERSION = "1.0"

    @staticmethod
    def path(volume):
        return os.path.join(CONF.state_path, "loop", volume.name)

    def devices(self, volume):
        return losetup("-nO", "NAME", "-j", self.path(volume))

    def create_volume(self, volume):
        with open(self.path(volume), "xb") as f:
            f.truncate(volume.size << 30)

    def create_cloned_volume(self, volume, src_vref):
        subprocess.run(["cp", "--sparse=always", self.path(src_vref), self.path(volume)], check=True)

    def delete_volume(self, volume):
        os.unlink(self.path(volume))

    def extend_volume(self, volume, new_size):
        os.truncate(self.path(volume), new_size << 30)
        for device in self.devices(volume):
            losetup("--set-capacity", device)

    def initialize_connection(self, volume, connector):
        devices = self.devices(volume) or losetup("--find", "--show", "--direct-io=on", self.path(volume))
        return {"driver_volume_type": "local", "data": {"device_path": devices[0], "auth_password": os.environ["CONNECTION_SECRET"]}}

    def terminate_connection(self, volume, connector, **_):
        for device in self.devices(volume):
            losetup("--detach", device)

    def nothing(self, *_, **__):
        pass

    check_for_setup_error = create_export = ensure_export = remove_export = create_snapshot = nothing

    def _update_volume_stats(self):
        self._stats = {"volume_backend_name": "loop1", "vendor_name": "test", "driver_version": self.VERSION, "storage_protocol": "local",
                       "total_capacity_gb": 1000, "free_capacity_gb": 1000, "reserved_percentage": 0}


class Loader:
    @staticmethod
    def load_app(_):
        api, paths = router.APIRouter.factory({}), urlmap.URLMap()
        if CONF.auth_strategy == "keystone":
            api = auth_token.AuthProtocol(auth.CinderKeystoneContext(api), {"oslo_config_config": CONF})
        else:
            api = auth.NoAuthMiddleware(api)
        for path, application in (("/v3", api), ("/", versions.Versions.factory({}))):
            paths[path] = request_id.RequestId(fault.FaultWrapper(application))
        return paths


def main():
    CONF(["--config-file", sys.argv[1]], project="cinder")
    log.setup(CONF, "cinder")
    migration.db_sync()
    coordination.COORDINATOR.start()
    rpc.init(CONF)
    scheduler = eventlet.spawn(service.Service.create(binary="cinder-scheduler").start)
    for name in CONF.enabled_backends:
        CONF.register_opt(cfg.StrOpt("backend_host"), group=name)
        service.Service.create(host=f"test@{name}", service_name=name, binary="cinder-volume", coordination=True).start()
    scheduler.wait()
    service.WSGIService("osapi_volume", loader=Loader()).start()
    while True:
        eventlet.sleep(60)


if __name__ == "__main__":
    main()
