- name: See whether the host backs up to this directory already
  ansible.builtin.command:
    argv: [grep, -qxF, "DIRECTORY={{ tessera_backup_directory | quote }}", /etc/tessera/backup.conf]
  register: tessera_backup_known
  changed_when: false
  failed_when: false

# Only for a new directory, because one that is empty later may be a disk that is not mounted.
- name: Make the first backup
  ansible.builtin.command: tessera backup create {{ tessera_backup_directory | quote }} --data --init {{ tessera_backup_options }}
  changed_when: true
  when: tessera_backup_known.rc != 0

- name: Write the settings of the backup
  ansible.builtin.copy:
    content: |
      DIRECTORY={{ tessera_backup_directory | quote }}
      KEEP={{ tessera_backup_keep }}
      KEEP_DAILY={{ tessera_backup_keep_daily }}
      KEEP_WEEKLY={{ tessera_backup_keep_weekly }}
      KEEP_MONTHLY={{ tessera_backup_keep_monthly }}
      VERIFY_EVERY={{ tessera_backup_verify_every }}
      EVERY={{ tessera_backup_every }}
      OPTIONS={{ tessera_backup_options | quote }}
    dest: /etc/tessera/backup.conf
    mode: "0644"

- name: Make the directories of the timers' settings
  ansible.builtin.file:
    path: /etc/systemd/system/{{ item }}.timer.d
    state: directory
    mode: "0755"
  loop: [tessera-backup, tessera-backup-verify]

- name: Write the times of the backup and of its verification
  ansible.builtin.copy:
    content: |
      [Timer]
      OnCalendar=
      OnCalendar={{ item.calendar }}
    dest: /etc/systemd/system/{{ item.unit }}.timer.d/ansible.conf
    mode: "0644"
  loop:
    - {unit: tessera-backup, calendar: "{{ tessera_backup_calendar }}"}
    - {unit: tessera-backup-verify, calendar: "{{ tessera_backup_verify_calendar }}"}

- name: Start the timer of the backup
  ansible.builtin.systemd:
    name: tessera-backup.timer
    daemon_reload: true
    state: started
    enabled: true

# A timer that has run since before an upgrade has not started this one.
- name: Start the timer of the verification
  ansible.builtin.systemd:
    name: tessera-backup-verify.timer
    state: started
