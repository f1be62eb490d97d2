# Packs the files that tools/package has put into the build root and listed in PACKAGE.list.
# rpmbuild finds the libraries that the programs need.

# The programs stay the same bytes in every format, and the same commit gives the same packages.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _buildhost tessera
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global _binary_filedigest_algorithm 8
%global _binary_payload w6.gzdio

# Only some kinds of volumes need Python.
%global __requires_exclude_from ^/usr/libexec/tessera/

%global about Tessera keeps the images of an OpenStack cloud on two or more hosts with plain disks.

Name: tessera
Version: %{tessera_version}
Release: 1
Summary: Highly available library of virtual-machine images
License: NOASSERTION

%description
%{about}

%package server
Summary: Highly available library of virtual-machine images
Requires: tessera-client = %{version}-%{release}
Requires: gawk
Requires(post): systemd
Requires(preun): systemd
Recommends: logrotate
Recommends: qemu-img
Suggests: tessera-doc
Suggests: dmidecode, python3-os-brick, xfsprogs
Suggests: ceph-common, device-mapper-multipath, iscsi-initiator-utils, lsscsi, nfs-utils, nvme-cli

%description server
%{about}
This package has the daemon, tesserad, which runs on each host.

%package hypervisor
Summary: Cache of the image library Tessera for hypervisors
Requires: tessera-client = %{version}-%{release}
Requires(post): systemd
Requires(preun): systemd
Conflicts: tessera-server
Suggests: tessera-doc

%description hypervisor
%{about}
This package runs tesserad as a cache next to Nova.

%package client
Summary: Command for clusters of the image library Tessera
Requires: ca-certificates

%description client
%{about}
This package has the command, tessera.

%package doc
Summary: Manual of the image library Tessera
BuildArch: noarch

%description doc
%{about}
This package has the manual.

%package dbg
Summary: Debug symbols of the image library Tessera
AutoReqProv: no

%description dbg
%{about}
This package has the symbols that gdb and perf need for the programs of the same version.

%post server
systemd-sysusers tessera.conf tessera-ceph.conf || exit 1
if [ "$1" = 1 ]; then
    systemctl --quiet --no-reload enable tesserad.service || :
fi
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || :
# Settings that this version refuses do not end a service that runs.
if /usr/sbin/tesserad --check-config /etc/tessera/tesserad.conf >/dev/null; then
    if systemctl --quiet is-enabled tesserad.service || systemctl --quiet is-active tesserad.service; then
        systemctl restart tesserad.service || :
    fi
    systemctl try-restart tessera-ceph.service || :
else
    if systemctl --quiet is-active tesserad.service; then
        echo "tessera-server: the earlier version goes on. Correct the settings, then run: systemctl restart tesserad" >&2
    else
        echo "tessera-server: the service was not started. Correct the settings, then run: systemctl start tesserad" >&2
    fi
fi

%preun server
if [ "$1" = 0 ]; then
    systemctl --quiet --no-reload disable tessera-backup.timer tessera-ceph.service tessera-mirror.timer tessera-volumes.timer tesserad.service || :
    [ ! -d /run/systemd/system ] || systemctl stop tessera-backup.timer tessera-backup.service tessera-backup-verify.timer tessera-backup-verify.service \
        tessera-mirror.timer tessera-mirror.service \
        tessera-ceph.service tessera-volumes.timer tessera-volumes.service tesserad.service || :
fi

%postun server
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :

%post hypervisor
systemd-sysusers tessera.conf || exit 1
if [ "$1" = 1 ]; then
    systemctl --quiet --no-reload enable tessera-cache.service || :
fi
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || :
# The socket is never restarted, so that Nova's connections wait in it during an upgrade.
if /usr/sbin/tesserad --check-config /etc/tessera/cache.conf >/dev/null; then
    if systemctl --quiet is-enabled tessera-cache.service || systemctl --quiet is-active tessera-cache.service; then
        systemctl restart tessera-cache.service || :
    fi
else
    echo "tessera-hypervisor: this version was not started. Correct the settings, then run: systemctl restart tessera-cache" >&2
fi

%preun hypervisor
if [ "$1" = 0 ]; then
    systemctl --quiet --no-reload disable tessera-cache.service || :
    [ ! -d /run/systemd/system ] || systemctl stop tessera-cache.socket tessera-cache.service || :
fi

%postun hypervisor
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :

%files server -f tessera-server.list

%files hypervisor -f tessera-hypervisor.list

%files client -f tessera-client.list

%files doc -f tessera-doc.list

%files dbg -f tessera-dbg.list
