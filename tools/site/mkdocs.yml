# The manual as a site: mkdocs build --strict -f tools/site/mkdocs.yml
site_name: Tessera
docs_dir: ../../docs
site_dir: ../../build/site
use_directory_urls: false
# The search of MkDocs' own themes needs a web server, and this site is also opened from the disk.
theme:
  name: null
  custom_dir: theme
hooks:
  - hooks.py
markdown_extensions:
  - sane_lists
  - toc:
      permalink: "#"

nav:
  - Start:
      - Overview: index.md
      - How a cluster works: concepts.md
      - Install: install.md
      - The routine work: operations.md
      - A tenant's first hour: tenants.md
      - Troubleshooting: debugging.md
  - Tasks:
      - Use images:
          - Log in: login.md
          - The web UI: ui.md
          - Upload: uploads.md
          - Download: downloads.md
          - Import: imports.md
          - Come from VMware: vmware.md
          - Follow vendors' images: vendor-images.md
          - Share a link: links.md
      - Set up:
          - Change settings: settings.md
          - Network and certificates: network.md
          - The virtual IP: endpoint.md
          - Two hosts: two-hosts.md
          - Users: identity.md
          - Quotas and policies: policies.md
          - Ansible: ansible.md
      - Join a cloud:
          - OpenStack and Platform9: openstack.md
          - Keystone: keystone.md
          - Migrate from Glance: migration.md
          - Caches on hypervisors: hypervisors.md
          - Ceph: ceph.md
          - Cinder volumes: volumes.md
      - Operate:
          - Monitoring: monitoring.md
          - Hosts: hosts.md
          - Disks: disks.md
          - Replicas: replicas.md
          - Clocks: clocks.md
      - Protect and recover:
          - Cleaning up: cleanup.md
          - Undelete: undelete.md
          - Back up: backup.md
          - Off-site copies: offsite.md
          - Restore: restore.md
          - A second site: mirror.md
          - Lost hosts and quorum: recovery.md
  - Reference:
      - Commands: reference/commands.md
      - Settings: reference/settings.md
      - Guarantees: guarantees.md
      - Packages, files and the log: reference/installation.md
      - Dependencies: reference/dependencies.md
      - Rules for hosts: reference/hosts.md
      - Rules for two hosts: reference/two-hosts.md
      - Rules for imports: reference/imports.md
      - Rules for the virtual IP: reference/endpoint.md
      - Rules for disks: reference/disks.md
      - Rules for backups and restores: reference/backups.md
      - Rules for mirrors: reference/mirror.md
      - Rules for migrations: reference/migration.md
      - Clients and Glance: compatibility.md
      - Events: reference/events.md
      - Webhooks: webhooks.md
      - The systemd service: service.md
      - Security: SECURITY.md
      - Performance: performance.md
      - Changelog: changelog.md
  - Design:
      - Architecture: internals/architecture.md
      - Decisions: adr/README.md
      - Reliability: internals/reliability.md
      - Formats: formats.md
      - Metadata: internals/metadata.md
      - Contributing: CONTRIBUTING.md
      - Tests: internals/testing.md
      - The simulator: internals/simulation.md
