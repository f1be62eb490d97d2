# The installed version says which settings need a restart. So does a change of the unit, as for a first virtual IP.
- name: See whether a reload is enough
  ansible.builtin.shell: |
    new={{ tessera_cache }}/tesserad.conf old=/etc/tessera/tesserad.conf
    live=$(/usr/sbin/tesserad --sample-config |
        awk -v RS= '!/needs[ \n#]+a[ \n#]+restart/ && match($0, /\n#[a-z_]+ =/) { print substr($0, RSTART + 2, RLENGTH - 4) }' |
        grep -E '^(virtual_ip|webhook_|import_|glance_regions|stage_life_ms|ceph_pool|token_)' | paste -s -d '|')
    rest() { grep -Ev "^($live) =" "$1"; /usr/sbin/tesserad --config "$1" --systemd-drop-in; }
    test ! -e {{ tessera_unfinished }} && test "$(rest "$new")" = "$(rest "$old")"
  register: tessera_reloads
  changed_when: false
  failed_when: tessera_reloads.rc > 1

- name: Change the settings while the host runs
  when: tessera_reloads.rc == 0
  block:
    - name: Note that the change has begun
      ansible.builtin.file:
        path: "{{ tessera_unfinished }}"
        state: touch
        mode: "0644"

    - name: Write the settings
      ansible.builtin.copy:
        src: "{{ tessera_cache }}/tesserad.conf"
        remote_src: true
        dest: /etc/tessera/tesserad.conf
        mode: "0644"

    - name: Reload the service
      ansible.builtin.systemd:
        name: tesserad
        state: reloaded

    - name: Note that the change is complete
      ansible.builtin.file:
        path: "{{ tessera_unfinished }}"
        state: absent

- name: Restart the host for its other settings
  ansible.builtin.include_tasks: restart.yml
  when: tessera_reloads.rc != 0
