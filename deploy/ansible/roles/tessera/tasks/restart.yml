# Two voters can never do without one of them. There, changes wait while a host starts anew; images are served.
- name: Wait until the cluster can do without the host
  ansible.builtin.command:
    argv: [tessera, ok-to-stop, "{{ tessera_name }}", -o, json]
  register: tessera_ok
  changed_when: false
  failed_when: tessera_ok.rc not in [0, 1]
  until: tessera_ok.rc == 0 or (tessera_ok.rc == 1 and tessera_voters | int < 3 and
    ((tessera_ok.stdout | from_json).images_unavailable == 0 or tessera_hosts | length == 1))
  retries: "{{ tessera_tries }}"
  delay: 2

- name: Note that the change has begun
  ansible.builtin.file:
    path: "{{ tessera_unfinished }}"
    state: touch
    mode: "0644"

# Waiting is impossible with an old release (exit code 2, or "older version"), and pointless if the address cannot move.
- name: Let its transfers finish, and say that it is away for a short while
  ansible.builtin.command:
    argv: [tessera, host, maintenance, "{{ tessera_name }}", "on", --wait]
  register: tessera_away
  changed_when: tessera_away.rc == 0
  failed_when: tessera_away.rc not in [0, 2] and tessera_away.stderr is not search(tessera_cannot_wait)
  until: tessera_away.rc in [0, 2] or tessera_away.stderr is search(tessera_cannot_wait)
  retries: "{{ tessera_tries }}"
  delay: 2
  vars:
    tessera_cannot_wait: "older version|other host can take the admin endpoint|would come back"

- name: Say so without waiting, where that is not possible
  ansible.builtin.command:
    argv: [tessera, host, maintenance, "{{ tessera_name }}", "on"]
  when: tessera_away.rc != 0
  changed_when: true

- name: Start it with its packages and settings
  ansible.builtin.include_tasks: apply.yml

- name: Say that it is back
  ansible.builtin.command:
    argv: [tessera, host, maintenance, "{{ tessera_name }}", "off"]
  register: tessera_back
  changed_when: true
  until: tessera_back.rc == 0
  retries: "{{ tessera_tries }}"
  delay: 2

- name: Note that the change is complete
  ansible.builtin.file:
    path: "{{ tessera_unfinished }}"
    state: absent
