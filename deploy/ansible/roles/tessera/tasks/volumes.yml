- name: Install what volumes need
  ansible.builtin.command:
    argv: "{{ tessera_manager.command + tessera_manager.install + tessera_volume_packages }}"
  environment:
    DEBIAN_FRONTEND: noninteractive
    LC_ALL: C
  register: tessera_volume_tools
  changed_when: tessera_volume_tools.stdout is search('(?m)^(Setting up|Transaction Summary)')
  when: tessera_volume_packages | length > 0

# A file of its own, so that other users' entries in /etc/openstack stay as they are.
# The YAML filters leave an inline vault value encrypted, and to_json decrypts it.
- name: Write the account of the block storage service
  ansible.builtin.copy:
    content: "{{ {'clouds': {tessera_wanted_volumes.cloud: tessera_volume_cloud}} | to_json | from_json | to_nice_yaml }}"
    dest: /etc/tessera/clouds.yaml
    mode: "0600"
  no_log: true
  when: tessera_volume_cloud | length > 0

- name: Write the settings of the volumes
  ansible.builtin.copy:
    content: |
      {% for name, value in tessera_wanted_volumes | dictsort if value is not none %}
      {{ name }} = "{{ value }}"
      {% endfor %}
    dest: /etc/tessera/volumes.conf
    mode: "0600"

- name: Create and mount the volumes
  ansible.builtin.command: tessera volume sync
  register: tessera_volume_sync
  changed_when: tessera_volume_sync.stdout != ''

- name: Start the timer that grows them
  ansible.builtin.systemd:
    name: tessera-volumes.timer
    state: started
