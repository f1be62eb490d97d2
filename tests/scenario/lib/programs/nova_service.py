"""Debian's Nova in one process (API, conductor, scheduler and compute), or its Placement. real_nova.py runs it.

usage: nova_service.py databases|nova|placement FOLDER PORT"""
import os
import sys

# pylint: disable=import-outside-toplevel


def placement(folder, port):
    from wsgiref import simple_server

    from oslo_config import cfg
    from placement import conf, db_api, deploy

    settings = cfg.ConfigOpts()
    conf.register_opts(settings)
    settings(["--config-file", f"{folder}/placement.conf"], project="placement")
    db_api.configure(settings)
    simple_server.WSGIRequestHandler.log_message = lambda *_: None
    simple_server.make_server("127.0.0.1", port, deploy.loadapp(settings)).serve_forever()


def no_networks(_, start_response):
    """Nova asks Neutron for the ports of each server, also of one that has none."""
    start_response("200 OK", [("Content-Type", "application/json")])
    return [b'{"ports": [], "networks": [], "extensions": [], "security_groups": [], "floatingips": []}']


def configure(folder):
    import nova.monkey_patch  # noqa: F401  pylint: disable=unused-import
    from nova import config, objects
    from oslo_log import log

    config.parse_args(["nova", "--config-file", f"{folder}/nova.conf", "--config-file", f"{folder}/more.conf"])
    log.setup(config.CONF, "nova")
    objects.register_all()


def databases(folder, _):
    """Nova expands the templates in the cells' URLs from its settings, so the files can be copied to another folder."""
    configure(folder)
    from nova.cmd import manage

    cells = manage.CellV2Commands()
    sys.exit(manage.ApiDbCommands().sync() or cells.map_cell0("sqlite:////{path}0") or
             cells.create_cell(database_connection="sqlite:////{path}", transport_url="fake:/") or manage.DbCommands().sync())


def services(folder, port):
    configure(folder)
    import eventlet.wsgi
    from nova import context, objects, service
    from oslo_privsep import priv_context

    priv_context.init(root_helper=["env"])
    eventlet.spawn(eventlet.wsgi.server, eventlet.listen(("127.0.0.1", port)), no_networks, log_output=False)
    for topic in ("conductor", "scheduler", "compute"):
        service.Service.create(binary=f"nova-{topic}", topic=topic).start()
    objects.host_mapping.discover_hosts(context.get_admin_context())
    service.WSGIService("osapi_compute").start()
    while True:
        eventlet.sleep(60)


if __name__ == "__main__":
    {"databases": databases, "nova": services, "placement": placement}[sys.argv[1]](os.path.abspath(sys.argv[2]), int(sys.argv[3]))
