layer_sources += files(
  'backup_source.c',
  'cmd_backup.c',
  'cmd_undelete.c',
  'restore_mail.c',
  'restore_settings.c',
  'restore_typed.c',
  'undelete_mailboxes.c',
)
