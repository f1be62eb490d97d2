- name: Wait until the cluster can do without the host
  ansible.builtin.command:
    argv: [tessera, ok-to-stop, "{{ tessera_name }}", -o, json]
  register: tessera_ok
  changed_when: false
  failed_when: not tessera_may_stop | bool
  until: tessera_may_stop | bool
  retries: "{{ tessera_tries }}"
  delay: 2

- name: See whether the host is in maintenance already
  ansible.builtin.command: "{{ tessera_question }}"
  register: tessera_before
  changed_when: false

- name: Note that the change has begun
  ansible.builtin.file:
    path: "{{ tessera_unfinished }}"
    state: touch
    mode: "0644"

# The answer of ok-to-stop reserves nothing, so another host may have had a yes too, from a second run or a play without `serial`.
# But it counts hosts in maintenance as stopped. So of two hosts that ask again in their maintenance, at least one sees the other.
- name: Take the host out of service
  block:
    # Waiting is pointless if the address cannot move.
    - name: Let its transfers finish, and say that it is away for a short while
      ansible.builtin.command:
        argv: [tessera, host, maintenance, "{{ tessera_name }}", "on", --wait]
      register: tessera_away
      changed_when: tessera_away.rc == 0
      failed_when: tessera_away.rc != 0 and tessera_away.stderr is not search(tessera_cannot_wait)
      until: tessera_away.rc == 0 or tessera_away.stderr is search(tessera_cannot_wait)
      retries: "{{ tessera_tries }}"
      delay: 2
      vars:
        tessera_cannot_wait: "other host can take the admin endpoint|would come back"

    - name: Say so without waiting, where that is not possible
      ansible.builtin.command:
        argv: [tessera, host, maintenance, "{{ tessera_name }}", "on"]
      when: tessera_away.rc != 0
      changed_when: true

    - name: Ask again whether the cluster can do without the host
      ansible.builtin.command:
        argv: [tessera, ok-to-stop, "{{ tessera_name }}", -o, json]
      register: tessera_ok
      changed_when: false
      failed_when: not tessera_may_stop | bool
      until: tessera_ok.rc in [0, 1]
      retries: "{{ tessera_tries }}"
      delay: 2
  rescue:
    - name: End the maintenance that this run has begun
      ansible.builtin.command:
        argv: [tessera, host, maintenance, "{{ tessera_name }}", "off"]
      register: tessera_back
      changed_when: true
      until: tessera_back.rc == 0
      retries: "{{ tessera_tries }}"
      delay: 2
      when: tessera_name not in (tessera_before.stdout | from_json).hosts | selectattr('maintenance', 'defined') |
        selectattr('maintenance') | map(attribute='name')

    - name: Leave the host running
      ansible.builtin.fail:
        msg: The host was not restarted, because the task above has failed. If another host is being stopped, run this again when it is back.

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
